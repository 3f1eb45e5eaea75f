// See ../README.md.
package main

import (
	"encoding/json"
	"fmt"
	"os"

	"github.com/tencentcloud/tencentcloud-sdk-go/tencentcloud/common"
	"github.com/tencentcloud/tencentcloud-sdk-go/tencentcloud/common/errors"
	tchttp "github.com/tencentcloud/tencentcloud-sdk-go/tencentcloud/common/http"
	"github.com/tencentcloud/tencentcloud-sdk-go/tencentcloud/common/profile"
)

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func main() {
	settings := profile.NewClientProfile()
	settings.HttpProfile.Endpoint, settings.HttpProfile.Scheme = os.Args[1], "HTTP"
	settings.DisableRegionBreaker = true
	client := common.NewCommonClient(common.NewCredential(os.Args[2], os.Args[3]), "ap-guangzhou", settings)
	var result struct {
		Response struct{ QueueDescribe struct{ ActiveMsgNum uint64 } }
	}
	call := func(action string, fields map[string]any) error {
		request, response := tchttp.NewCommonRequest("tdmq", "2020-02-17", action), tchttp.NewCommonResponse()
		must(request.SetActionParameters(fields))
		if err := client.Send(request, response); err != nil {
			return err
		}
		return json.Unmarshal(response.GetBody(), &result)
	}

	queue := map[string]any{"QueueName": os.Args[4]}
	must(call("CreateCmqQueue", queue))
	must(call("SendCmqMsg", map[string]any{"QueueName": os.Args[4], "MsgContent": "你好"}))
	must(call("DescribeCmqQueueDetail", queue))
	refusal := call("CreateCmqQueue", queue).(*errors.TencentCloudSDKError)
	fmt.Println(result.Response.QueueDescribe.ActiveMsgNum, refusal.Code)
}
