import org.apache.rocketmq.spring.core.RocketMQTemplate;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;

/** Its settings are in application.properties. */
@EnableAutoConfiguration
public class SpringSend {
  public static void main(String[] args) {
    try (var context = SpringApplication.run(SpringSend.class, args)) {
      var result = context.getBean(RocketMQTemplate.class).syncSend("orders", "from Spring");
      System.out.println("sent " + result.getMsgId());
    }
    System.exit(0);
  }
}
