# A chain of dead-letter queues: jobs, retries, parked.
resource "aws_sqs_queue" "parked" {
  name                      = "tofu-parked"
  message_retention_seconds = 1209600

  lifecycle {
    postcondition {
      condition     = self.arn == "arn:aws:sqs:eu-west-1:${data.aws_caller_identity.current.account_id}:tofu-parked"
      error_message = "STS and SQS name different accounts."
    }
  }
}

resource "aws_sqs_queue" "retries" {
  name              = "tofu-retries"
  delay_seconds     = 60
  kms_master_key_id = var.encrypted ? "alias/aws/sqs" : null
}

resource "aws_sqs_queue" "jobs" {
  name                       = "tofu-jobs"
  visibility_timeout_seconds = 120
  receive_wait_time_seconds  = 20
  sqs_managed_sse_enabled    = var.encrypted
  tags                       = { team = "shop", empty = "", "cmq.dev/grants" = "web:send worker:receive" }
}

resource "aws_sqs_queue_redrive_policy" "jobs" {
  queue_url      = aws_sqs_queue.jobs.id
  redrive_policy = jsonencode({ deadLetterTargetArn = aws_sqs_queue.retries.arn, maxReceiveCount = 5 })
}

# An ARN with a partition and an account that are not the broker's.
resource "aws_sqs_queue_redrive_policy" "retries" {
  queue_url = aws_sqs_queue.retries.id
  redrive_policy = jsonencode({
    deadLetterTargetArn = "arn:aws-cn:sqs:cn-north-1:444455556666:${aws_sqs_queue.parked.name}"
    maxReceiveCount     = 3
  })
}

resource "aws_sqs_queue_redrive_allow_policy" "parked" {
  queue_url            = aws_sqs_queue.parked.id
  redrive_allow_policy = jsonencode({ redrivePermission = "byQueue", sourceQueueArns = [aws_sqs_queue.retries.arn] })
}

data "aws_iam_policy_document" "jobs" {
  statement {
    actions   = ["sqs:SendMessage"]
    resources = [aws_sqs_queue.jobs.arn]

    principals {
      type        = "AWS"
      identifiers = [data.aws_caller_identity.current.arn]
    }
  }
}

resource "aws_sqs_queue_policy" "jobs" {
  queue_url = aws_sqs_queue.jobs.id
  policy    = data.aws_iam_policy_document.jobs.json
}

resource "aws_sqs_queue" "orders_dead" {
  name       = "tofu-orders-dead.fifo"
  fifo_queue = true
}

resource "aws_sqs_queue" "orders" {
  name                        = "tofu-orders.fifo"
  fifo_queue                  = true
  content_based_deduplication = true
  deduplication_scope         = "messageGroup"
  fifo_throughput_limit       = "perMessageGroupId"
  redrive_policy              = jsonencode({ deadLetterTargetArn = aws_sqs_queue.orders_dead.arn, maxReceiveCount = 5 })
}
