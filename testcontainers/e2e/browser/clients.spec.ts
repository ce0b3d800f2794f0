import { expect } from "@playwright/test";
import { Project } from "./project";
import { likectl, root, test } from "./server";

interface Parameter {
  $ref?: string;
  name: string;
  in: string;
  example?: unknown;
}

interface Operation {
  operationId: string;
  tags: string[];
  security: { bearer?: string[] }[];
  parameters?: Parameter[];
  requestBody?: { content: Record<string, { example?: unknown; examples?: { user: { value: unknown } } }> };
  responses: Record<string, { content?: object }>;
}

interface Spec {
  paths: Record<string, Record<string, Operation>>;
  components: { parameters: Record<string, Parameter> };
}

/** Returns one call for each operation, made of its examples. */
function examples(spec: Spec, tokens: { user: string; service: string }) {
  return Object.entries(spec.paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => {
      const params: Record<string, Record<string, unknown>> = {};
      for (const given of operation.parameters ?? []) {
        const p = spec.components.parameters[given.$ref?.split("/").at(-1) ?? ""] ?? given;
        if (p.example !== undefined) params[p.in] = { ...params[p.in], [p.name]: p.example };
      }
      const media = operation.requestBody?.content["application/json"];
      return {
        id: operation.operationId,
        tag: operation.tags[0],
        method: method.toUpperCase(),
        path,
        params,
        body: media?.example ?? media?.examples?.user.value,
        token: operation.security.some(({ bearer }) => bearer?.includes("user")) ? tokens.user : tokens.service,
        media: Object.keys(operation.responses[200]?.content ?? {})[0] ?? "application/json",
      };
    }),
  );
}

type Call = ReturnType<typeof examples>[number];

// Each generates a client from openapi.json, makes the calls, and returns a line of JSON for each: [status, body].
const generators: Record<string, (app: Project, url: string, calls: Call[]) => string> = {
  "openapi-python-client": (app, url, calls) => {
    app.usePython();
    app.run("openapi-python-client", "generate", "--path=openapi.json", "--meta=none", "--fail-on-warning");
    expect(app.read("likectl_client/models/set_counter.py")).toContain(`EMOJI_10084 = "❤️"`);
    expect(app.run("grep", "-rh", "wait: ", "likectl_client/api")).toContain("wait: int");
    app.env.PYTHONPATH = app.folder;
    return app.run("python", `${root}testcontainers/e2e/browser/app/call.py`, url, JSON.stringify(calls));
  },
  "openapi-fetch": (app, url, calls) => {
    app.run("openapi-typescript", "openapi.json", "-o", "api.d.ts");
    const lines = calls.map(({ method, path, params, body, token, media }) => {
      const parseAs = media === "application/json" ? "json" : "stream";
      const options = { params, body, parseAs, headers: { Authorization: `Bearer ${token}` } };
      return `await show(await client.${method}("${path}", ${JSON.stringify(options)}));`;
    });
    app.write(
      "calls.ts",
      `import createClient from "openapi-fetch";
      import type { paths } from "./api.js";
      const client = createClient<paths>({ baseUrl: "${url}" });
      async function show({ response, data, error }: { response: Response; data?: unknown; error?: unknown }) {
        if (data instanceof ReadableStream) await data.cancel();
        console.log(JSON.stringify([response.status, data ?? error]));
      }
      ${lines.join("\n")}`,
    );
    app.compile("calls.ts");
    return app.run("node", "calls.js");
  },
};

test.skip(!process.env.LIKECTL_TEST_LONG, "runs in the nightly shard clients");

for (const [name, generate] of Object.entries(generators)) {
  test(`${name} calls every route`, async ({ request, serve }, info) => {
    const app = new Project(info);
    const server = await serve(["-c", app.path("likectl.yaml")]);
    const spec: Spec = await (await request.get(`${server.url}/openapi.json`)).json();
    app.write("openapi.json", JSON.stringify(spec));
    const token = (scope: string) => likectl("token", "--user", "5", "--scope", scope, "--data", server.data);
    const routes = examples(spec, { user: await token("user"), service: await token("service") });
    const variant = (id: string, change: Partial<Call>) => ({ ...routes.find((c) => c.id === id), ...change }) as Call;
    const cases = [
      variant("like", { token: "wrong" }),
      variant("like", { body: { item_type: "post", item_id: "p1" } }),
      variant("like", { body: { item_type: "post", item_id: "p,2" } }),
      variant("counts", { params: { query: { item_type: "post", item_ids: ["p1", "p,2"] } } }),
    ];

    const results = generate(app, server.url, [...cases, ...routes])
      .split("\n")
      .map((line) => JSON.parse(line));
    expect(results.splice(0, cases.length)).toMatchObject([
      [401, { error: "token_invalid" }],
      [200, { count: 1 }],
      [200, { count: 1 }],
      [200, { counts: { "post:p1": { likes: 1 }, "post:p,2": { likes: 1 } } }],
    ]);
    for (const [i, { id }] of routes.entries()) {
      // Neither client can upgrade a connection.
      expect
        .soft(id === "webSocket" ? [400] : [200, 202], `${id}: ${JSON.stringify(results[i])}`)
        .toContain(results[i][0]);
    }
  });
}
