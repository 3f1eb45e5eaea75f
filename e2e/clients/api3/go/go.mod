module api3-test

go 1.27

require github.com/tencentcloud/tencentcloud-sdk-go/tencentcloud/common v1.3.244
