import { createHash, generateKeyPairSync, randomUUID } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import type { Server } from "node:http";
import { expect, type Page } from "@playwright/test";
import { Client } from "likectl";
import { packages } from "./project";
import { anyOrigin, post } from "./recipe";
import { freeAddress, likectl, site, test } from "./server";

test.skip(!process.env.LIKECTL_TEST_LONG, "runs in the nightly shard browsers");

function newKey() {
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  return { ...privateKey.export({ format: "jwk" }), kid: randomUUID() };
}

/** Starts an OpenID provider that signs with the first key, and returns a function that stops it. */
async function startProvider(issuer: string, callback: string, keys: object[]) {
  const { default: Provider } = await import(`${packages}/oidc-provider/lib/index.js`);
  const resourceIndicators = {
    defaultResource: () => "urn:likes",
    useGrantedResource: () => true,
    getResourceServerInfo: () => ({ scope: "like", audience: "likes", accessTokenFormat: "jwt" }),
  };
  const provider = new Provider(issuer, {
    clients: [{ client_id: "site", redirect_uris: [callback], token_endpoint_auth_method: "none" }],
    features: { resourceIndicators },
    jwks: { keys },
  });
  const server: Server = provider.listen(new URL(issuer).port, "127.0.0.1").unref();
  await once(server, "listening");
  return async () => {
    server.close().closeAllConnections();
    await once(server, "close");
  };
}

/** Fills in the provider's forms, and returns the access token. */
async function signIn(page: Page, issuer: string, callback: string, user: string): Promise<string> {
  const code_verifier = randomUUID() + randomUUID();
  const client = { client_id: "site", redirect_uri: callback };
  const query = new URLSearchParams({
    ...client,
    response_type: "code",
    scope: "openid like",
    code_challenge: createHash("sha256").update(code_verifier).digest("base64url"),
    code_challenge_method: "S256",
  });
  await page.context().clearCookies();
  await page.goto(`${issuer}/auth?${query}`);
  await page.locator("[name=login]").fill(user);
  await page.locator("[name=password]").fill("any");
  await page.getByRole("button", { name: "Sign-in" }).click();
  await page.getByRole("button", { name: "Continue" }).click();
  await page.waitForURL(({ searchParams }) => searchParams.has("code"));
  const code = new URL(page.url()).searchParams.get("code") ?? "";
  const form = { ...client, code, code_verifier, grant_type: "authorization_code" };
  return (await (await page.request.post(`${issuer}/token`, { form })).json()).access_token;
}

test("a real provider's tokens count through its outage and a rotation of its keys", async ({ page, serve }, info) => {
  await page.route(
    ({ hostname }) => hostname !== "127.0.0.1",
    (route) => route.abort(),
  ); // the forms name a web font
  const issuer = `http://${await freeAddress()}`;
  const callback = await site(() => "signed in");
  const [oldKey, nextKey] = [newKey(), newKey()];
  let stop = await startProvider(issuer, callback, [oldKey]);
  const discovered = await (await fetch(`${issuer}/.well-known/openid-configuration`)).json();
  const ann = await signIn(page, issuer, callback, "ann");
  await stop();

  const source = {
    jwks_url: discovered.jwks_uri,
    issuer: discovered.issuer,
    alg: "RS256",
    audience: "likes",
    scopes: ["user"],
  };
  const file = info.outputPath("likectl.yaml");
  writeFileSync(file, JSON.stringify({ ids: { users: "text" }, auth: { keys: [source], jwks_refresh: "10s" } }));
  const { url, admin } = await serve(["--embedded", "-c", file], anyOrigin);
  const like = (token: string) =>
    new Client(url, token).set(post, true).then(
      ({ count }) => ({ count }),
      ({ status }) => ({ status }),
    );
  const ready = () => likectl("ready", "--admin", admin);
  expect(await like(ann)).toEqual({ status: 503 });
  expect(await ready()).toContain("identity-provider is down");
  await page.goto(`${admin}/dashboard`);
  await expect(page.getByText(/identity-provider is down/i)).toBeVisible();
  const tag = `<script async src="${url}/like-button.js" data-token="${ann}"></script>`;
  await page.goto(await site(() => `${tag}<like-button item-type="post" item-id="42"></like-button>`));
  await expect(page.getByRole("button", { name: "Like 0" })).toBeVisible();

  stop = await startProvider(issuer, callback, [oldKey]);
  await expect.poll(ready).not.toContain("is down");
  await Promise.all([page.waitForResponse("**/v1/like"), page.getByRole("button", { name: "Like 0" }).click()]);

  await stop();
  stop = await startProvider(issuer, callback, [nextKey, oldKey]);
  const bob = await signIn(page, issuer, callback, "bob");
  await expect.poll(() => like(bob)).toEqual({ count: 2 });
  expect(await like(ann)).toEqual({ count: 2 });

  await stop();
  stop = await startProvider(issuer, callback, [nextKey]);
  await expect.poll(() => like(ann)).toEqual({ status: 401 });
  expect(await like(bob)).toEqual({ count: 2 });
  await stop();
});
