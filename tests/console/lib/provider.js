// A real OpenID provider on loopback. Its pages are our own, because the library's load fonts from the internet.
import { generateKeyPairSync, randomUUID, sign } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import Provider from "oidc-provider";

/** It has letters that must be encoded in the header `Authorization`. */
export const CLIENT_SECRET = "a secret:+%";
const RESOURCE = "urn:example:kafka";
const GRANTS = ["authorization_code", "refresh_token"];

/** @param {string} body */
const html = (body) => `<!doctype html><title>Provider</title><link rel="icon" href="data:,">${body}`;

export const newKey = () => generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey;

/** Everybody may sign in, under any name. `ann` is in the group `payments`. */
export class IdentityProvider {
  key = newKey();
  /** The lifetime of new access tokens. */
  tokenSeconds = 3600;
  audience = "kafka";
  /** @type {Set<string>} */
  disabled = new Set();
  /**
   * The type of each grant that has succeeded.
   * @type {string[]}
   */
  grants = [];
  /**
   * All tokens that were issued.
   * @type {string[]}
   */
  secrets = [];
  #server = createServer();
  #port;

  /**
   * @param {number} port
   * @param {string} consoleUrl
   */
  constructor(port, consoleUrl) {
    this.#port = port;
    // For browsers, this is another site than the console's 127.0.0.1.
    this.issuer = `http://localhost:${port}`;
    const provider = new Provider(this.issuer, this.#settings(consoleUrl));
    provider.on("grant.success", (context) => {
      const body = /** @type {Record<string, string>} */ (context.body);
      this.grants.push(String(context.oidc.params?.grant_type));
      this.secrets.push(body.access_token, body.refresh_token);
    });
    const serve = provider.callback();
    this.#server.on("request", (request, response) => {
      if (!request.url?.startsWith("/interaction/")) return serve(request, response);
      return interact(provider, request, response).catch((error) => response.writeHead(500).end(String(error)));
    });
  }

  async start() {
    await once(this.#server.listen(this.#port, "127.0.0.1"), "listening");
  }

  async stop() {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    this.#server.closeAllConnections();
    await closed;
  }

  /**
   * An access token without a sign-in.
   * @param {Record<string, unknown>} changes
   */
  token(changes = {}, key = this.key) {
    const iat = Math.floor(Date.now() / 1000);
    const usual = { username: "ann", groups: ["payments"], iss: this.issuer, aud: "kafka", iat, exp: iat + 3600 };
    const parts = [
      { alg: "ES256", kid: "1" },
      { ...usual, ...changes },
    ];
    const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
    return `${signed}.${sign("sha256", Buffer.from(signed), { key, dsaEncoding: "ieee-p1363" }).toString("base64url")}`;
  }

  /**
   * @param {string} consoleUrl
   * @returns {import("oidc-provider").Configuration}
   */
  #settings(consoleUrl) {
    const show = (/** @type {{body: unknown}} */ context, /** @type {string} */ body) => {
      context.body = html(body);
    };
    const kinds = ["DeviceCode", "Grant", "IdToken", "Interaction", "RefreshToken", "Session"];
    return {
      clients: [
        {
          client_id: "console",
          client_secret: CLIENT_SECRET,
          redirect_uris: [`${consoleUrl}/signed-in`],
          grant_types: GRANTS,
        },
        {
          client_id: "cli",
          application_type: "native",
          token_endpoint_auth_method: "none",
          redirect_uris: ["http://127.0.0.1/signed-in"],
          grant_types: [...GRANTS, "urn:ietf:params:oauth:grant-type:device_code"],
        },
      ],
      clientDefaults: { id_token_signed_response_alg: "ES256" },
      jwks: { keys: [{ ...this.key.export({ format: "jwk" }), kid: "1" }] },
      cookies: { keys: [randomUUID()] },
      pkce: { required: () => true },
      ttl: { ...Object.fromEntries(kinds.map((kind) => [kind, 3600])), AccessToken: () => this.tokenSeconds },
      issueRefreshToken: () => true,
      rotateRefreshToken: true,
      expiresWithSession: () => false,
      findAccount: (_, sub) => (this.disabled.has(sub) ? undefined : { accountId: sub, claims: () => ({ sub }) }),
      extraTokenClaims: (_, token) => {
        const username = "accountId" in token ? token.accountId : "";
        return { username, groups: username === "ann" ? ["payments"] : [] };
      },
      formats: {
        customizers: { jwt: (_, __, jwt) => void Object.assign(jwt.payload, { sub: randomUUID() }) },
      },
      renderError: (context, { error }) => show(context, `<h1>${error}</h1>`),
      features: {
        devInteractions: { enabled: false },
        rpInitiatedLogout: { enabled: false },
        revocation: { enabled: true, allowedPolicy: (_, client, token) => client.clientId === token.clientId },
        deviceFlow: {
          enabled: true,
          userCodeInputSource: (context, form) => show(context, form),
          userCodeConfirmSource: (context, form, _, __, code) =>
            show(context, `${code}${form}<button form="op.deviceConfirmForm">Confirm</button>`),
          successSource: (context) => show(context, "<h1>Done</h1>"),
        },
        resourceIndicators: {
          enabled: true,
          defaultResource: () => RESOURCE,
          useGrantedResource: () => true,
          getResourceServerInfo: () => ({
            scope: "kafka",
            audience: this.audience,
            accessTokenFormat: "jwt",
            jwt: { sign: { alg: "ES256" } },
          }),
        },
      },
    };
  }
}

/**
 * Asks for a name, and grants what the client has requested.
 * @param {Provider} provider
 * @param {import("node:http").IncomingMessage} request
 * @param {import("node:http").ServerResponse} response
 */
async function interact(provider, request, response) {
  const { params } = await provider.interactionDetails(request, response);
  if (request.method === "GET") {
    const form = '<form method="post"><label>Name <input name="name"></label><button>Enter</button></form>';
    response.writeHead(200, { "content-type": "text/html" }).end(html(form));
    return;
  }
  const accountId = new URLSearchParams(await text(request)).get("name");
  if (!accountId) return provider.interactionFinished(request, response, { error: "access_denied" });
  const grant = new provider.Grant({ accountId, clientId: String(params.client_id) });
  grant.addOIDCScope(String(params.scope ?? "openid offline_access"));
  grant.addResourceScope(RESOURCE, "kafka");
  await provider.interactionFinished(request, response, {
    login: { accountId },
    consent: { grantId: await grant.save() },
  });
}

/**
 * Fills in the provider's form. The empty name refuses the sign-in.
 * @param {import("playwright-core").Page} page
 * @param {string} name
 */
export async function enterName(page, name) {
  await page.getByLabel("Name", { exact: true }).fill(name);
  await page.getByRole("button", { name: "Enter" }).click();
}
