module api3-test

go 1.25

require github.com/tencentcloud/tencentcloud-sdk-go/tencentcloud/common v1.3.240
