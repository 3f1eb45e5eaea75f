// See ../README.md.
import { Client } from "tencentcloud-sdk-nodejs/tencentcloud/services/tdmq/v20200217/tdmq_client.js";

const [endpoint, secretId, secretKey, QueueName] = process.argv.slice(2);
const client = new Client({
  credential: { secretId, secretKey },
  region: "ap-guangzhou",
  profile: { httpProfile: { endpoint, protocol: "http://" } },
});

await client.CreateCmqQueue({ QueueName });
await client.SendCmqMsg({ QueueName, MsgContent: "你好", DelaySeconds: 0 });
const { QueueDescribe } = await client.DescribeCmqQueueDetail({ QueueName });
await client.CreateCmqQueue({ QueueName }).catch((error) => console.log(QueueDescribe.ActiveMsgNum, error.code));
