import software.amazon.awssdk.http.apache5.Apache5HttpClient;
import software.amazon.awssdk.profiles.ProfileFile;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.services.sqs.SqsClient;
import software.amazon.awssdk.services.sts.StsClient;
import software.amazon.awssdk.services.sts.auth.StsWebIdentityTokenFileCredentialsProvider;

/** Sends with one client that has the profile of a binding, and with one that has the default settings. The argument is the path of aws.config. */
void main(String[] arguments) throws Exception {
  var path = arguments[0];
  var cmq = ProfileFile.builder()
    .type(ProfileFile.Type.CONFIGURATION)
    .content(Path.of(path))
    .build()
    .profiles()
    .get("cmq")
    .properties();
  var roots = KeyStore.getInstance("PKCS12");
  roots.load(null, null);
  for (var ca : CertificateFactory.getInstance("X.509").generateCertificates(new FileInputStream(cmq.get("ca_bundle"))))
    roots.setCertificateEntry("ca" + roots.size(), ca);
  var trust = TrustManagerFactory.getInstance("PKIX");
  trust.init(roots);
  var http = Apache5HttpClient.builder().tlsTrustManagersProvider(trust::getTrustManagers).build();
  var url = URI.create(cmq.get("endpoint_url"));
  var region = Region.of(cmq.get("region"));
  var token = StsWebIdentityTokenFileCredentialsProvider.builder()
    .stsClient(StsClient.builder().httpClient(http).endpointOverride(url).region(region).build())
    .webIdentityTokenFile(Path.of(cmq.get("web_identity_token_file")))
    .roleArn(cmq.get("role_arn"))
    .build();
  var sqs = SqsClient.builder()
    .httpClient(http)
    .endpointOverride(url)
    .region(region)
    .credentialsProvider(token)
    .build();

  send(sqs, "profile");
  send(SqsClient.create(), "default");
}

void send(SqsClient sqs, String body) {
  var url = sqs.getQueueUrl(request -> request.queueName("orders")).queueUrl();
  sqs.sendMessage(request -> request.queueUrl(url).messageBody(body));
}
