//! A server on loopback that stands in for the three object stores, their credential services, a proxy and a broker.

use std::collections::{BTreeMap, VecDeque};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::process::Command;
use std::sync::{Arc, Mutex, MutexGuard};

use cmq_replication::backup::format::{Beginning, Block, BlockWriter};
use cmq_storage::Tree;
use percent_encoding::percent_decode_str;
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::{ServerConfig, ServerConnection, StreamOwned};

use super::BROKER;

pub(super) const ATTEMPTS: usize = 4;

const STS_RESPONSE: &str = "<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>\
    <AccessKeyId>issued</AccessKeyId><SecretAccessKey>b</SecretAccessKey><SessionToken>c</SessionToken>\
    <Expiration>2100-01-01T00:00:00Z</Expiration>\
    </Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>";
/// The fields of all other credential services.
const TOKEN_RESPONSE: &str = r#"{"AccessKeyId": "issued", "SecretAccessKey": "b", "Token": "c", "Expiration": "2100-01-01T00:00:00Z",
    "access_token": "issued", "expires_in": 3600, "expires_on": "4102444800"}"#;

#[derive(Clone, Copy, Debug)]
pub(super) enum Failure {
    /// An error with this status.
    Status(u16),
    /// An error with this status and code.
    Code(u16, &'static str),
    /// An error with status 400, whose connection ends before its code.
    CutError,
    /// A temporary redirect that names another region.
    OtherRegion,
    /// The call is done, and the connection ends so many bytes before its answer does.
    Cut(usize),
    /// Status 200 with this body.
    Body(&'static str),
}

/// A bucket with one upload at a time for each key, and one name on each page of its list.
#[derive(Default)]
pub(super) struct State {
    pub(super) objects: BTreeMap<String, Vec<u8>>,
    /// The parts of unfinished uploads, by key and number.
    pub(super) uploads: BTreeMap<String, BTreeMap<String, Vec<u8>>>,
    /// An object that may not be deleted.
    pub(super) pinned: String,
    /// What it sends when it is asked as a broker.
    pub(super) backup: Vec<u8>,
    /// The kind and head of each request.
    pub(super) requests: Vec<(&'static str, String)>,
    /// Each is for the next call of its kind.
    faults: VecDeque<(&'static str, Failure)>,
    /// Azure's uncommitted blocks, by key.
    blocks: BTreeMap<String, Vec<u8>>,
}

fn read_head(reader: impl BufRead) -> Vec<String> {
    reader.lines().map(Result::unwrap).take_while(|line| !line.is_empty()).collect()
}

fn kind_of(method: &str, path: &str, query: &BTreeMap<String, String>) -> &'static str {
    match (method, query.contains_key("uploadId")) {
        _ if path == "/api/v1/backup" => "backup",
        _ if !path.starts_with("/bucket") => "credentials",
        ("POST", false) => "begin",
        ("PUT", true) => "part",
        ("PUT", false) if query["comp"] == "block" => "block",
        ("PUT", false) => "commit",
        ("POST", true) => "complete",
        ("DELETE", true) => "abort",
        ("DELETE", false) => "delete",
        _ if path == "/bucket" => "list",
        _ => "get",
    }
}

impl State {
    /// Reads a request, and returns the bytes of its response.
    fn serve(&mut self, stream: impl Read) -> Vec<u8> {
        let mut reader = BufReader::new(stream);
        let head = read_head(&mut reader);
        let header = |start| head.iter().find_map(|line| line.strip_prefix(start));
        let number =
            |start| header(start).map(|text: &str| text.trim_end_matches('-').parse::<usize>().unwrap());
        let mut body = vec![0; number("content-length: ").unwrap_or(0)];
        reader.read_exact(&mut body).unwrap();
        let words: Vec<_> = head[0].split(' ').collect();
        let (path, query) = words[1].split_once('?').unwrap_or((words[1], ""));
        let path = percent_decode_str(path).decode_utf8().unwrap();
        let query: BTreeMap<_, _> = form_urlencoded::parse(query.as_bytes()).into_owned().collect();
        let (kind, key) = (kind_of(words[0], &path, &query), path.trim_start_matches("/bucket/"));
        self.requests.push((kind, head.join("\n")));
        let fault = self.faults.pop_front_if(|(of, _)| *of == kind).map(|(_, fault)| fault);
        let mut range = String::new();
        let (status, answer): (u16, Vec<u8>) = match (fault, number("range: bytes=")) {
            (Some(Failure::Status(status)), _) => (status, "<Error><Code>Planted</Code></Error>".into()),
            (Some(Failure::Code(status, code)), _) => {
                (status, format!("<Error><Code>{code}</Code></Error>").into())
            }
            (Some(Failure::CutError), _) => (400, "<".into()),
            (Some(Failure::OtherRegion), _) => (307, Vec::new()),
            (Some(Failure::Body(body)), _) => (200, body.into()),
            _ if kind == "delete" && key == self.pinned => (403, Vec::new()),
            _ if kind == "complete" && !self.uploads.contains_key(key) => (404, Vec::new()),
            _ if kind == "get" && !self.objects.contains_key(key) => (404, Vec::new()),
            (_, Some(from)) => {
                let size = self.objects[key].len();
                range = format!("content-range: bytes {from}-{}/{size}\r\n", size - 1);
                (206, self.objects[key][from..].to_vec())
            }
            _ => (200, self.answer(kind, key, &query, body)),
        };
        let tag = query.get("partNumber").map_or("whole", String::as_str);
        let region = if let Some(Failure::OtherRegion) = fault { "eu-west-3" } else { "us-east-1" };
        let head = format!(
            "HTTP/1.1 {status} -\r\nx-amz-bucket-region: {region}\r\netag: {tag}\r\n{range}\
             last-modified: Thu, 01 Jan 1970 00:00:00 GMT\r\ncontent-length: {}\r\n\r\n",
            answer.len()
        );
        let mut response = [head.into_bytes(), answer].concat();
        match fault {
            Some(Failure::Cut(bytes)) => response.truncate(response.len() - bytes),
            Some(Failure::CutError) => _ = response.pop(),
            _ => {}
        }
        response
    }

    fn answer(&mut self, kind: &str, key: &str, query: &BTreeMap<String, String>, body: Vec<u8>) -> Vec<u8> {
        let xml = |root: &str, inner: &str| format!("<{root}Result>{inner}</{root}Result>").into_bytes();
        match kind {
            "backup" => return self.backup.clone(),
            "credentials" if query.contains_key("RoleArn") => return STS_RESPONSE.into(),
            "credentials" => return TOKEN_RESPONSE.into(),
            "get" => return self.objects[key].clone(),
            "begin" => {
                self.uploads.insert(key.into(), BTreeMap::new());
                return xml("InitiateMultipartUpload", "<UploadId>1</UploadId>");
            }
            "complete" => {
                let (parts, asked) = (self.uploads.remove(key).unwrap(), String::from_utf8(body).unwrap());
                let tags = asked.split("<ETag>").skip(1).map(|rest| rest.split_once('<').unwrap().0);
                self.objects.insert(key.into(), tags.map(|tag| &parts[tag][..]).collect::<Vec<_>>().concat());
                return xml("CompleteMultipartUpload", "<ETag>whole</ETag>");
            }
            "list" => {
                let is_next = |key: &&String| {
                    key.starts_with(&query["prefix"]) && Some(*key) > query.get("continuation-token")
                };
                let page = self.objects.keys().find(is_next).map(|key| {
                    format!(
                        "<Contents><Key>{key}</Key><Size>{}</Size><LastModified>1970-01-01T00:00:00Z</LastModified></Contents>\
                         <IsTruncated>true</IsTruncated><NextContinuationToken>{key}</NextContinuationToken>",
                        self.objects[key].len()
                    )
                });
                return xml("ListBucket", &page.unwrap_or_default());
            }
            "part" => _ = self.uploads.get_mut(key).unwrap().insert(query["partNumber"].clone(), body),
            "block" => self.blocks.entry(key.into()).or_default().extend(body),
            "commit" => _ = self.objects.insert(key.into(), self.blocks.remove(key).unwrap()),
            "abort" => _ = self.uploads.remove(key),
            _ => _ = self.objects.remove(key),
        }
        Vec::new()
    }
}

pub(super) struct MockStore {
    pub(super) address: String,
    variables: BTreeMap<&'static str, String>,
    state: Arc<Mutex<State>>,
}

impl MockStore {
    /// The program gets made-up keys, and this server as every endpoint.
    pub(super) fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let host = listener.local_addr().unwrap().to_string();
        let address = format!("http://{host}");
        let store = Self { address: address.clone(), variables: BTreeMap::new(), state: Arc::default() };
        let state = store.state.clone();
        std::thread::spawn(move || {
            for mut stream in listener.incoming().map(Result::unwrap) {
                let response = state.lock().unwrap().serve(&stream);
                // Parts come while a backup is being sent.
                std::thread::spawn(move || stream.write_all(&response));
            }
        });
        let google_key =
            r#"{"private_key": "", "private_key_id": "", "client_email": "", "disable_oauth": true}"#;
        let endpoints = [
            "AWS_ENDPOINT_URL_S3",
            "AWS_ENDPOINT_URL_STS",
            "AWS_EC2_METADATA_SERVICE_ENDPOINT",
            "GOOGLE_BASE_URL",
            "AZURE_STORAGE_ENDPOINT",
            "AZURE_AUTHORITY_HOST",
            "IDENTITY_ENDPOINT",
        ];
        store
            .with(&endpoints.map(|name| (name, address.as_str())))
            .with(&["GCE_METADATA_HOST", "GCE_METADATA_IP"].map(|name| (name, host.as_str())))
            .with(&[
                ("AWS_ACCESS_KEY_ID", "a"),
                ("AWS_SECRET_ACCESS_KEY", "b"),
                ("AWS_REGION", "us-east-1"),
                ("AWS_EC2_METADATA_DISABLED", "true"),
                ("AWS_MAX_ATTEMPTS", ATTEMPTS.to_string().as_str()),
                ("CMQ_BACKUP_MAX_ATTEMPTS", "2"),
                ("GOOGLE_SERVICE_ACCOUNT_KEY", google_key),
                ("AZURE_STORAGE_ACCOUNT_NAME", "account"),
                ("AZURE_STORAGE_ACCOUNT_KEY", "bWFkZS11cA=="),
            ])
    }

    /// Sets variables of the program. An empty one counts as unset.
    pub(super) fn with(mut self, variables: &[(&'static str, &str)]) -> Self {
        self.variables.extend(variables.iter().map(|&(name, value)| (name, value.to_owned())));
        self
    }

    /// Starts a proxy whose tunnels end at this store, with TLS. Writes the certificate to a file.
    pub(super) fn start_proxy(&self, certificate: &Path) -> SocketAddr {
        let identity = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        std::fs::write(certificate, identity.cert.pem()).unwrap();
        let key = PrivatePkcs8KeyDer::from(identity.signing_key.serialize_der());
        let config = ServerConfig::builder_with_provider(cmq_base::tls::provider());
        let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
        let config =
            Arc::new(config.with_single_cert(vec![identity.cert.der().clone()], key.into()).unwrap());
        let (listener, state) = (TcpListener::bind("127.0.0.1:0").unwrap(), self.state.clone());
        let address = listener.local_addr().unwrap();
        std::thread::spawn(move || {
            for mut stream in listener.incoming().map(Result::unwrap) {
                let head = read_head(BufReader::new(&stream)).join("\n");
                let is_authorized = head.contains("proxy-authorization");
                state.lock().unwrap().requests.push(("connect", head));
                let status = if is_authorized { 200 } else { 407 };
                stream.write_all(format!("HTTP/1.1 {status} -\r\n\r\n").as_bytes()).unwrap();
                if is_authorized {
                    let mut tls = StreamOwned::new(ServerConnection::new(config.clone()).unwrap(), stream);
                    let response = state.lock().unwrap().serve(&mut tls);
                    tls.write_all(&response).unwrap();
                    tls.flush().unwrap();
                }
            }
        });
        address
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    /// The heads of the requests of one kind.
    pub(super) fn requests(&self, kind: &str) -> Vec<String> {
        self.state().requests.iter().filter(|(of, _)| *of == kind).map(|(_, head)| head.clone()).collect()
    }

    /// What the program prints, or complains of.
    pub(super) fn run(
        &self,
        arguments: &[&str],
        faults: &[(&'static str, Failure)],
    ) -> Result<String, String> {
        self.state().faults.extend(faults);
        let output = Command::new(BROKER).args(arguments).env_clear().envs(&self.variables).output().unwrap();
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(self.state().faults.is_empty(), "not all of {faults:?} came about: {said}");
        if output.status.success() { Ok(said) } else { Err(format!("{}: {said}", output.status)) }
    }

    pub(super) fn back_up(
        &self,
        backup: &[u8],
        faults: &[(&'static str, Failure)],
    ) -> Result<String, String> {
        self.back_up_with(&["--to=s3://bucket/orders/", "--keep=1"], backup, faults)
    }

    pub(super) fn back_up_with(
        &self,
        flags: &[&str],
        backup: &[u8],
        faults: &[(&'static str, Failure)],
    ) -> Result<String, String> {
        self.state().backup = backup.to_vec();
        self.run(&[&["backup", "--from", self.address.as_str()][..], flags].concat(), faults)
    }
}

/// A backup of a little more than so many MiB.
pub(super) fn backup(made_ms: u64, mib: usize) -> Vec<u8> {
    backup_of(7, made_ms, mib)
}

pub(super) fn backup_of(cluster_id: u128, made_ms: u64, mib: usize) -> Vec<u8> {
    let mut writer = BlockWriter::default();
    let beginning = Beginning { written_by: "1".into(), made_ms, cluster_id, shards: 1, clock_ms: None };
    let mut blocks = vec![writer.write(&Block::Beginning(beginning))];
    let rows = Block::Rows(vec![(Tree::Log, "key".into(), vec![1; 1 << 20].into())]);
    blocks.extend((0..mib).map(|_| writer.write(&rows)));
    blocks.push(writer.end());
    blocks.concat()
}
