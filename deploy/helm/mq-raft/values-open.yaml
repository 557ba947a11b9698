# Anyone who reaches the pods may send and consume, also in plain text. Only administration needs the cluster key.
access: { mode: local-admin }
tls: { mode: permissive, clientAuth: "off", secret: "" }
requireSecurity: false
