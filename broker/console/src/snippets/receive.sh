#!/bin/sh
sqs() {
  curl -sS http://127.0.0.1:9324/ \
    --aws-sigv4 aws:amz:us-east-1:sqs --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
    -H 'Content-Type: application/x-amz-json-1.0' -H "X-Amz-Target: AmazonSQS.$1" \
    -d "{\"QueueUrl\": \"http://127.0.0.1:9324/000000000000/orders.fifo\", $2}"
}

response=$(sqs ReceiveMessage '"WaitTimeSeconds": 10')
printf '%s\n' "$response"
if handle=$(printf '%s' "$response" | jq -e '.Messages[0].ReceiptHandle'); then
  sqs DeleteMessage "\"ReceiptHandle\": $handle"
fi
