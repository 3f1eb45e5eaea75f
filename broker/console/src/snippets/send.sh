#!/bin/sh
curl -sS http://127.0.0.1:9324/000000000000/orders.fifo \
  --aws-sigv4 aws:amz:us-east-1:sqs --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
  -d Action=SendMessage \
  -d MessageGroupId=table-4 -d MessageDeduplicationId="order-$(date +%s)" \
  --data-urlencode 'MessageBody=one espresso'
