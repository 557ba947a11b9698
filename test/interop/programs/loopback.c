/* Loaded before a server that knows no bind address for some of its ports: "every address" becomes this machine alone. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>

typedef int (*bind_function)(int, const struct sockaddr *, socklen_t);

int bind(int socket, const struct sockaddr *given, socklen_t size) {
  bind_function real = (bind_function)dlsym(RTLD_NEXT, "bind");
  struct sockaddr_storage changed;
  if (given == NULL || size > sizeof changed) return real(socket, given, size);
  memcpy(&changed, given, size);
  if (changed.ss_family == AF_INET) {
    struct in_addr *ip = &((struct sockaddr_in *)&changed)->sin_addr;
    if (ip->s_addr == INADDR_ANY) ip->s_addr = htonl(INADDR_LOOPBACK);
  } else if (changed.ss_family == AF_INET6) {
    /* Java listens so for IPv4 too: ::ffff:127.0.0.1. */
    static const unsigned char mapped[16] = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 255, 255, 127, 0, 0, 1};
    struct in6_addr *ip = &((struct sockaddr_in6 *)&changed)->sin6_addr;
    if (IN6_IS_ADDR_UNSPECIFIED(ip)) memcpy(ip, mapped, sizeof mapped);
  }
  return real(socket, (struct sockaddr *)&changed, size);
}
