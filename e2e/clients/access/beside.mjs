// The JavaScript program of beside_test.py.
import { readFileSync } from "node:fs";
import { SQS } from "@aws-sdk/client-sqs";
import { fromTokenFile } from "@aws-sdk/credential-provider-web-identity";
import { loadSharedConfigFiles } from "@smithy/core/config";

// `fromIni` would not pass the endpoint on to the exchange of the token.
const path = process.argv[2];
const { cmq } = (await loadSharedConfigFiles({ configFilepath: path })).configFile;
const requestHandler = { httpsAgent: { ca: readFileSync(cmq.ca_bundle) } };
const clientConfig = { region: cmq.region, endpoint: cmq.endpoint_url, requestHandler };
const credentials = fromTokenFile({ webIdentityTokenFile: cmq.web_identity_token_file, roleArn: cmq.role_arn, clientConfig });
const sqs = new SQS({ ...clientConfig, credentials });

for (const [MessageBody, client] of Object.entries({ profile: sqs, default: new SQS() })) {
  const { QueueUrl } = await client.getQueueUrl({ QueueName: "orders" });
  await client.sendMessage({ QueueUrl, MessageBody });
}
