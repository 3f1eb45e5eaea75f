import boto3

sqs = boto3.client("sqs", endpoint_url="http://127.0.0.1:9324", region_name="us-east-1")
queue = sqs.get_queue_url(QueueName="orders.fifo")["QueueUrl"]

response = sqs.receive_message(QueueUrl=queue, WaitTimeSeconds=10)
for message in response.get("Messages", []):
    print("received", message["Body"])
    sqs.delete_message(QueueUrl=queue, ReceiptHandle=message["ReceiptHandle"])
