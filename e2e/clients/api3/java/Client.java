import com.tencentcloudapi.common.Credential;
import com.tencentcloudapi.common.exception.TencentCloudSDKException;
import com.tencentcloudapi.common.profile.ClientProfile;
import com.tencentcloudapi.tdmq.v20200217.TdmqClient;
import com.tencentcloudapi.tdmq.v20200217.models.*;

/** See ../README.md. */
void main(String[] arguments) throws Exception {
    var profile = new ClientProfile();
    profile.getHttpProfile().setEndpoint(arguments[0]);
    profile.getHttpProfile().setProtocol("http://");
    var client = new TdmqClient(new Credential(arguments[1], arguments[2]), "ap-guangzhou", profile);

    var create = new CreateCmqQueueRequest();
    create.setQueueName(arguments[3]);
    client.CreateCmqQueue(create);
    var send = new SendCmqMsgRequest();
    send.setQueueName(arguments[3]);
    send.setMsgContent("\u4f60\u597d");
    client.SendCmqMsg(send);
    var describe = new DescribeCmqQueueDetailRequest();
    describe.setQueueName(arguments[3]);
    long count = client.DescribeCmqQueueDetail(describe).getQueueDescribe().getActiveMsgNum();
    try {
        client.CreateCmqQueue(create);
    } catch (TencentCloudSDKException error) {
        IO.println(count + " " + error.getErrorCode());
    }
}
