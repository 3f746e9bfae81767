// An OpenID provider with a new key at each start. The header X-Person stands in for its sign-in page, and names the
// person and their group.

import { generateKeyPairSync, randomUUID } from "node:crypto";
import { createServer } from "node:http";

import Provider from "oidc-provider";

const { ISSUER, REDIRECTS, SECRET } = process.env;
const key = generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ format: "jwk" });
const provider = new Provider(ISSUER, {
  clients: [{ client_id: "tandem", client_secret: SECRET, redirect_uris: REDIRECTS.split(" ") }],
  jwks: { keys: [{ ...key, kid: randomUUID() }] },
  cookies: { keys: [randomUUID()] },
  claims: { profile: ["preferred_username", "groups"] },
  features: { devInteractions: { enabled: false } },
  pkce: { required: () => true },
  ttl: { AccessToken: 600, Grant: 600, IdToken: 600, Interaction: 600, Session: 600 },
  findAccount: (_, id) => {
    const [name, group] = id.split(":");
    return { accountId: id, claims: () => ({ sub: id, preferred_username: name, groups: [group] }) };
  },
});

async function signIn(request, response) {
  const accountId = request.headers["x-person"];
  const grant = new provider.Grant({ accountId, clientId: "tandem" });
  grant.addOIDCScope("openid profile");
  await provider.interactionFinished(request, response, { login: { accountId }, consent: { grantId: await grant.save() } });
}

const { hostname, port } = new URL(ISSUER);
const serve = provider.callback();
createServer((request, response) => (request.url.startsWith("/interaction/") ? signIn : serve)(request, response)).listen(
  port,
  hostname,
  () => console.log("listening"),
);
