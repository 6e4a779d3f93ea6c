// A real nginx on loopback.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchFolder } from "./cluster.js";
import { adopt, collect, end, freePort, until } from "./processes.js";

/**
 * Starts nginx with the location of docs/guide/console-proxy.md for each path. Any other path has the status 404.
 * @param {Record<string, string>} targets The value of `proxy_pass` by path.
 * @param {string} [pem] A file with a key and its certificate, for TLS.
 */
export async function startNginx(targets, pem) {
  const [folder, port] = [scratchFolder(), await freePort()];
  const lines = [
    "daemon off; master_process off; pid pid; error_log stderr; events {} http { access_log off;",
    ...["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((kind) => `${kind}_temp_path ${kind};`),
    pem ? `ssl_certificate ${pem}; ssl_certificate_key ${pem};` : "",
    `server { listen 127.0.0.1:${port}${pem ? " ssl" : ""}; location / { return 404; }`,
    ...Object.entries(targets).map(
      ([path, target]) => `location ${path} {
      proxy_pass ${target};
      proxy_set_header Host $http_host;
      proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
      client_max_body_size 4m;
    }`,
    ),
    "} }",
  ];
  writeFileSync(join(folder, "nginx.conf"), lines.join("\n"));
  const child = adopt(spawn("nginx", ["-p", folder, "-c", "nginx.conf", "-e", "stderr"]));
  await once(child, "spawn");
  const [origin, log] = [`http://127.0.0.1:${port}`, collect(child.stderr)];
  await until("nginx", async () => child.exitCode !== null || (await fetch(origin)).status === (pem ? 400 : 404));
  if (child.exitCode !== null) throw new Error(`nginx has ended:\n${log()}`);
  return { origin: pem ? origin.replace("http", "https") : origin, stop: () => end(child) };
}
