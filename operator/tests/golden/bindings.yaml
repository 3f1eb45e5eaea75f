AWS_ACCESS_KEY_ID: shop-0a1b2c3d
AWS_DEFAULT_REGION: us-east-1
AWS_ENDPOINT_URL_SQS: http://orders-cmq.shop.svc:9324
AWS_REGION: us-east-1
AWS_SECRET_ACCESS_KEY: made-up
QUEUE_NAME: orders
QUEUE_URL: http://orders-cmq.shop.svc:9324/000000000000/orders
aws.config: |
  [profile cmq]
  region = us-east-1
  endpoint_url = http://orders-cmq.shop.svc:9324
  aws_access_key_id = shop-0a1b2c3d
  aws_secret_access_key = made-up
  services = cmq

  [services cmq]
  sts =
    endpoint_url = http://orders-cmq.shop.svc:9324
host: orders-cmq.shop.svc
password: made-up
port: "9324"
provider: cmq
scalerToken: shop-0a1b2c3d:e3915dec67de7a90bcb2be9533dae198508e36cf174e7bafbab81e97926314bf
type: sqs
uri: http://orders-cmq.shop.svc:9324/000000000000/orders
username: shop-0a1b2c3d
---
AWS_ACCESS_KEY_ID: AKIDshop
AWS_DEFAULT_REGION: us-east-1
AWS_ENDPOINT_URL_SQS: https://bus-cmq.bank.svc:9324
AWS_REGION: us-east-1
AWS_SECRET_ACCESS_KEY: a b=c
QUEUE_NAME: Bills.fifo
QUEUE_URL: https://bus-cmq.bank.svc:9324/000000000000/Bills.fifo
ca.crt: |
  (authorities)
host: bus-cmq.bank.svc
password: a b=c
port: "9324"
provider: cmq
scalerToken: AKIDshop:b8452172400921b8e968248561fe2f430e4e2f0378158f7c0886d508ec5d510c
type: sqs
uri: https://bus-cmq.bank.svc:9324/000000000000/Bills.fifo
username: AKIDshop
---
AWS_DEFAULT_REGION: us-east-1
AWS_ENDPOINT_URL_SQS: https://bus-cmq.bank.svc:9324
AWS_REGION: us-east-1
QUEUE_NAME: Bills.fifo
QUEUE_URL: https://bus-cmq.bank.svc:9324/000000000000/Bills.fifo
host: bus-cmq.bank.svc
port: "9324"
provider: cmq
type: sqs
uri: https://bus-cmq.bank.svc:9324/000000000000/Bills.fifo
---
AWS_CA_BUNDLE: /var/run/secrets/cmq.dev/ca.crt
AWS_DEFAULT_REGION: us-east-1
AWS_ENDPOINT_URL_SNS: https://bus-cmq.bank.svc:9324
AWS_ENDPOINT_URL_SQS: https://bus-cmq.bank.svc:9324
AWS_ENDPOINT_URL_STS: https://bus-cmq.bank.svc:9324
AWS_REGION: us-east-1
AWS_ROLE_ARN: arn:aws:iam::000000000000:role/cmq
AWS_WEB_IDENTITY_TOKEN_FILE: /var/run/secrets/cmq.dev/token
NODE_EXTRA_CA_CERTS: /var/run/secrets/cmq.dev/ca.crt
QUEUE_NAME: Bills.fifo
QUEUE_URL: https://bus-cmq.bank.svc:9324/000000000000/Bills.fifo
aws.config: |
  [profile cmq]
  region = us-east-1
  endpoint_url = https://bus-cmq.bank.svc:9324
  ca_bundle = /var/run/secrets/cmq.dev/ca.crt
  web_identity_token_file = /var/run/secrets/cmq.dev/token
  role_arn = arn:aws:iam::000000000000:role/cmq
  services = cmq

  [services cmq]
  sts =
    endpoint_url = https://bus-cmq.bank.svc:9324
ca.crt: |
  (authorities)
host: bus-cmq.bank.svc
port: "9324"
provider: cmq
type: sqs
uri: https://bus-cmq.bank.svc:9324/000000000000/Bills.fifo
