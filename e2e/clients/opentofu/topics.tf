resource "aws_sns_topic" "events" {
  name              = "events"
  display_name      = "Events"
  signature_version = 2
  kms_master_key_id = var.encrypted ? "alias/aws/sns" : null
  tags              = { team = "shop", "cmq.dev/grants" = "web:send" }

  delivery_policy = jsonencode({
    http = {
      defaultHealthyRetryPolicy = { minDelayTarget = 1, maxDelayTarget = 60, numRetries = 10, backoffFunction = "geometric" }
    }
  })
}

resource "aws_sns_topic_policy" "events" {
  arn = aws_sns_topic.events.arn
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = concat(
      [{ Effect = "Allow", Principal = { AWS = "*" }, Action = "SNS:Publish", Resource = aws_sns_topic.events.arn }],
      # Only a port with TLS takes this one.
      [for _ in regexall("^https:", var.endpoint) : {
        Effect    = "Deny"
        Principal = { AWS = "*" }
        Action    = "SNS:Publish"
        Resource  = aws_sns_topic.events.arn
        Condition = { Bool = { "aws:SecureTransport" = "false" } }
      }],
    )
  })
}

resource "aws_sqs_queue" "subscriber" {
  for_each   = toset(["billing", "billing-dead", "ledger.fifo"])
  name       = each.key
  fifo_queue = endswith(each.key, ".fifo")
  tags       = { "cmq.dev/grants" = "worker:receive finance/*:view" }
}

resource "aws_sns_topic_subscription" "billing" {
  topic_arn            = aws_sns_topic.events.arn
  protocol             = "sqs"
  endpoint             = aws_sqs_queue.subscriber["billing"].arn
  raw_message_delivery = true
  filter_policy_scope  = "MessageBody"
  filter_policy        = jsonencode({ order = { total = [{ numeric = [">", 0] }] } })
  redrive_policy       = jsonencode({ deadLetterTargetArn = aws_sqs_queue.subscriber["billing-dead"].arn })
}

resource "aws_sns_topic" "payments" {
  name                        = "payments.fifo"
  fifo_topic                  = true
  fifo_throughput_scope       = "MessageGroup"
  content_based_deduplication = true
  archive_policy              = jsonencode({ MessageRetentionPeriod = 30 })
  tags                        = { "cmq.dev/grants" = "web:send" }
}

resource "aws_sns_topic_subscription" "ledger" {
  topic_arn     = aws_sns_topic.payments.arn
  protocol      = "sqs"
  endpoint      = aws_sqs_queue.subscriber["ledger.fifo"].arn
  replay_policy = jsonencode({ PointType = "Timestamp", StartingPoint = aws_sns_topic.payments.beginning_archive_time })
}
