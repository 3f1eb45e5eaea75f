module handler

go 1.27

require github.com/aws/aws-lambda-go v1.55.1
