"""A Lambda handler as Powertools has it. It throws for every tenth number, and logs the others."""

from aws_lambda_powertools.utilities.batch import BatchProcessor, EventType, process_partial_response
from aws_lambda_powertools.utilities.parser.models import SqsRecordModel

processor = BatchProcessor(event_type=EventType.SQS, model=SqsRecordModel)


def handle_record(record: SqsRecordModel):
    assert record.messageAttributes["text"].stringValue == "größer"
    assert record.messageAttributes["bytes"].binaryValue == "AP8="
    if int(record.body) % 10 == 0:
        raise ValueError(record.body)
    with open("handled", "a") as log:
        log.write(f"{record.body}\n")


def handler(event, context):
    assert context.get_remaining_time_in_millis() > 60_000
    assert int(context.memory_limit_in_mb) > 0
    return process_partial_response(event, handle_record, processor, context)
