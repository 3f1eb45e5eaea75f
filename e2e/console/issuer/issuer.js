// A real issuer on loopback: node issuer.js URL CLIENT_JSON. Each start makes a new signing key.
// An account needs no password, and its name lists its groups, as in "view+shop". Each grant prints its type.

import { generateKeyPairSync, randomUUID } from "node:crypto";
import process from "node:process";
import { text } from "node:stream/consumers";
import Provider from "oidc-provider";

const LIFETIME_S = 3600;
const LOGIN_FORM = `<!doctype html><link rel="icon" href="data:,">
  <form method="post"><label>Account <input name="account"></label><button>Continue</button></form>`;

const [url, client] = process.argv.slice(2);
const key = generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ format: "jwk" });
const provider = new Provider(url, {
  clients: [JSON.parse(client)],
  jwks: { keys: [key] },
  cookies: { keys: [randomUUID()] },
  claims: { email: ["email", "email_verified"], profile: ["groups"] },
  conformIdTokenClaims: false,
  features: { devInteractions: { enabled: false }, revocation: { enabled: true } },
  ttl: Object.fromEntries(
    ["AccessToken", "Grant", "IdToken", "Interaction", "RefreshToken", "Session"].map((kind) => [kind, LIFETIME_S]),
  ),
  clientBasedCORS: (_, origin, { redirectUris }) => redirectUris.some((uri) => new URL(uri).origin === origin),
  issueRefreshToken: (_, client) => client.grantTypeAllowed("refresh_token"),
  findAccount: (_, accountId) => ({
    accountId,
    claims: () => ({
      sub: accountId,
      email: `${accountId}@example.com`,
      email_verified: true,
      groups: accountId.split("+"),
    }),
  }),
});

provider.use(async (context, next) => {
  if (!context.path.startsWith("/interaction/")) return next();
  if (context.method === "GET") {
    context.body = LOGIN_FORM;
    return;
  }
  const { params } = await provider.interactionDetails(context.req, context.res);
  const accountId = new URLSearchParams(await text(context.req)).get("account");
  const grant = new provider.Grant({ accountId, clientId: params.client_id });
  grant.addOIDCScope(params.scope);
  const result = { login: { accountId }, consent: { grantId: await grant.save() } };
  context.status = 303;
  context.redirect(await provider.interactionResult(context.req, context.res, result));
});
provider.on("grant.success", ({ oidc }) => console.log(oidc.params.grant_type));
provider.on("grant.revoked", () => console.log("revoked"));
provider.listen(Number(new URL(url).port), "127.0.0.1");
