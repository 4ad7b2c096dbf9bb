// Signing in: with a token, a JWT, an OIDC provider, or the one-time token of `serai ui -authenticate`.
import { h } from "preact";
import { Action, attempt } from "../components/action";
import { Content, Facts, loaded, Notice, Page, Section, Time } from "../components/basics";
import { Copyable, Secret } from "../components/copy";
import { Field, submitting } from "../components/inputs";
import { table } from "../components/table";
import { call } from "../core/api";
import { Live, live } from "../core/live";
import { isOperator, rights } from "../core/rights";
import { navigate, parameter, setParameters } from "../core/router";
import { settings, Stored, token } from "../core/session";
import { Token } from "../core/types";

interface AuthMethod {
  Name: string;
  Type: string;
}

const redirectURI = `${location.origin}/ui/settings/tokens`;
/** What ties the provider's answer to the request that this tab made. */
const pendingLogin = new Stored("serai.login", "sessionStorage");
let typed = "";

export function ownToken(): Live<Token> {
  return settings.ACLEnabled && token.value !== "" && rights().data ? live("/v1/acl/token/self", { tables: ["acl"] }) : {};
}

/** A request that must work whatever has become of the stored token. */
function anonymous<T>(path: string, body: unknown): Promise<T> {
  return call("POST", path, body, "");
}

async function signIn(): Promise<void> {
  await call("GET", "/v1/acl/token/self", undefined, typed.trim());
  [token.value, typed] = [typed.trim(), ""];
  if (location.pathname === "/ui/settings/tokens") navigate("/ui/");
}

async function beginOIDC(method: string): Promise<void> {
  const nonce = crypto.getRandomValues(new Uint32Array(4)).join("-");
  const request = { AuthMethodName: method, RedirectURI: redirectURI, ClientNonce: nonce };
  const { AuthURL } = await anonymous<{ AuthURL: string }>("/v1/acl/oidc/auth-url", request);
  if (!/^https?:/.test(AuthURL)) throw new Error(`The provider's address is not HTTP: ${AuthURL}`);
  pendingLogin.value = JSON.stringify(request);
  location.assign(AuthURL);
}

/** Finishes a sign-in that the address carries, and takes its secrets out of the address. */
export async function completeSignIn(): Promise<void> {
  const [oneTime, code, state, issuer, pending] = [...["ott", "code", "state", "iss"].map(parameter), pendingLogin.value];
  const refusal = parameter("error_description") || parameter("error");
  if (oneTime) {
    setParameters({ ott: "" });
    token.value = (await anonymous<{ Token: Token }>("/v1/acl/token/onetime/exchange", { OneTimeSecretID: oneTime })).Token.SecretID;
  } else if (pending && (code || refusal)) {
    pendingLogin.value = "";
    history.replaceState(null, "", location.pathname);
    if (refusal) throw new Error(`The provider refused the sign-in: ${refusal}`);
    const request = { ...JSON.parse(pending), Code: code, State: state, Iss: issuer };
    token.value = (await anonymous<Token>("/v1/acl/oidc/complete-auth", request)).SecretID;
    navigate("/ui/");
  }
}

function methodButton({ Name, Type }: AuthMethod): JSX.Element {
  const label = `Sign in with ${Name}`;
  if (Type === "OIDC") return <Action label={label} run={() => beginOIDC(Name)} />;
  async function exchange(jwt: string): Promise<void> {
    token.value = (await anonymous<Token>("/v1/acl/login", { AuthMethodName: Name, LoginToken: jwt.trim() })).SecretID;
  }
  return <Action label={label} question="Paste a JWT that this auth method accepts." fields={[{ label: "JWT", kind: "password", required: true }]} run={({ JWT }) => exchange(JWT)} />;
}

function signInForm(): Content {
  const methods = live<AuthMethod[] | null>("/v1/acl/auth-methods", { isAnonymous: true }).data ?? [];
  return (
    <div class="card narrow">
      <form onSubmit={submitting(() => attempt(signIn))}>
        <Field label="Secret ID" kind="password" required hint={["This browser keeps it until you sign out. To get a token, run ", <code>serai acl token create</code>, " as root on a server, or with a new acl block ", <code>serai acl bootstrap</code>, "."]} value={typed} change={(value) => (typed = value)} />
        <div class="tools"><button type="submit" class="primary">Sign in</button>{methods.map(methodButton)}</div>
      </form>
    </div>
  );
}

function profile(own: Token): Content {
  const held = rights().data;
  const rows: [string, string[] | null][] = [
    ["Cluster", held?.Cluster ?? []],
    ...Object.entries(held?.Namespaces ?? {}).map(([name, list]): [string, string[] | null] => [`Namespace ${name}`, list]),
  ];
  return [
    <Facts
      facts={[
        ["Name", own.Name], ["Type", own.Type], ["Accessor ID", <Copyable text={own.AccessorID} what="accessor ID" />], ["Policies", own.Policies?.join(", ")],
        ["Roles", own.Roles?.map((role) => role.Name).join(", ")], ["Expires", own.ExpirationTime ? <Time at={own.ExpirationTime} /> : "never"],
      ]}
    />,
    <div class="card narrow"><strong>Your secret</strong> <span class="muted">for NOMAD_TOKEN</span><Secret text={token.value} what="your secret" /></div>,
    !held?.Management && (
      <Section title="What it may do">
        {table({ rows, empty: "", columns: [["Where", ([place]) => place], ["Capabilities", ([, list]) => list?.join(", ") || "none"]] })}
      </Section>
    ),
    <Section title="Use another token">{signInForm()}</Section>,
  ];
}

export const aclsDisabled: string = "ACLs are disabled, so whoever reaches this agent may do everything. To require tokens, remove acl { enabled = false } from every agent.";

export function signInPage(): JSX.Element {
  if (!settings.ACLEnabled) return <Page title="Sign in"><Notice tone="warning">{aclsDisabled}</Notice></Page>;
  const own = ownToken();
  const isSignedIn = token.value !== "" && !rights().error && !own.error;
  const signOut = token.value !== "" && <Action label="Sign out" run={async () => void (token.value = "")} />;
  return (
    <Page title={isSignedIn ? "Your token" : "Sign in"} actions={signOut}>
      {token.value !== "" && rights().error?.status === 403 && <Notice tone="warning">Your token has expired or was deleted. Sign in again.</Notice>}
      {isOperator() && <Notice tone="good">You are an operator of this server, and need no token.</Notice>}
      {isSignedIn ? loaded(own, profile) : signInForm()}
    </Page>
  );
}
