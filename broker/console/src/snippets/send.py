import boto3

sqs = boto3.client("sqs", endpoint_url="http://127.0.0.1:9324", region_name="us-east-1")
queue = sqs.get_queue_url(QueueName="orders.fifo")["QueueUrl"]

sent = sqs.send_message(
    QueueUrl=queue,
    MessageBody="one espresso",
    MessageGroupId="table-4",
    MessageDeduplicationId="order-1",  # Use a new one for each message.
)
print("sent", sent["MessageId"])
