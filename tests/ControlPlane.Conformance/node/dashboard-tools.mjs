// Drives the dashboard's tools and the sample page in Chromium, with the Content Security Policy enforced.
// usage: node dashboard-tools.mjs CHROMIUM DIRECTORY
// The protocol is that of dashboard.mjs. Arguments are separated by " | ". A script error, a violation of the policy
// and any element with the class "injected" fail the current command.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import { basename } from "node:path";
import { createInterface } from "node:readline";
import { chromium } from "playwright-core";

const [executablePath, directory] = process.argv.slice(2);
const { resolve } = createRequire(import.meta.url);
const desktop = { width: 1280, height: 900 };
const browser = await chromium.launch({
  executablePath,
  args: ["--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync"],
});
// The servers' certificates are issued by the test cluster's CA.
const page = await (await browser.newContext({ viewport: desktop, ignoreHTTPSErrors: true })).newPage();
page.setDefaultTimeout(60_000);
const errors = [];
const requested = [];
page.on("pageerror", (error) => errors.push(error.message));
page.on("console", (message) => message.text().includes("Content Security Policy") && errors.push(message.text()));
page.on("request", (request) => requested.push(request.url()));

const commands = {
  // Reloads the page, even if only the fragment differs.
  async open(address) {
    const url = new URL(address, page.url()).href;
    await page.goto("about:blank");
    await page.goto(url);
  },
  see: (text) => page.getByText(text).filter({ visible: true }).first().waitFor(),
  find: (selector) => page.locator(selector).first().waitFor({ state: "attached" }),
  gone: (selector) => page.locator(selector).first().waitFor({ state: "detached" }),
  click: (selector) => page.locator(selector).first().click(),
  fill: (selector, text) => page.locator(selector).fill(text),
  type: (text) => page.keyboard.type(text),
  press: (key) => page.keyboard.press(key),
  resize: (width) => page.setViewportSize({ ...desktop, width: Number(width) }),
  "not-loaded": (name) => assert.deepEqual(requested.filter((url) => url.includes(name)), []),
  // Waits until the visible text of an element matches a regular expression.
  async match(selector, pattern) {
    const deadline = Date.now() + 60_000;
    while (!new RegExp(pattern, "s").test(await page.locator(selector).innerText())) {
      assert.ok(Date.now() < deadline, `no match in: ${await page.locator(selector).innerText()}`);
      await page.evaluate(() => new Promise((resolve) => setTimeout(resolve, 100)));
    }
  },
  async style(selector, property, value) {
    // A redraw can detach the element, which then has no style.
    let found = null;
    while (found === null) {
      found = await page.locator(selector).first()
        .evaluate((node, name) => node.isConnected ? getComputedStyle(node)[name] : null, property);
    }
    assert.equal(found, value);
  },
  async drop(file) {
    const dataTransfer = await page.evaluateHandle(([bytes, name]) => {
      const transfer = new DataTransfer();
      transfer.items.add(new File([new Uint8Array(bytes)], name));
      return transfer;
    }, [[...readFileSync(file)], basename(file)]);
    await page.dispatchEvent("body", "drop", { dataTransfer });
  },
  async download(selector, file) {
    const [download] = await Promise.all([page.waitForEvent("download"), commands.click(selector)]);
    await download.saveAs(file);
  },
  // Runs axe-core in light and dark, and checks that the page fits a phone. Saves screenshots if a directory was given.
  async audit(name) {
    await page.evaluate(readFileSync(resolve("axe-core/axe.min.js"), "utf8"));
    for (const colorScheme of ["dark", "light"]) {
      await page.emulateMedia({ colorScheme });
      if (directory) await page.screenshot({ path: `${directory}/${name}-${colorScheme}.png`, fullPage: true });
      const { violations } = await page.evaluate(() => window.axe.run({ resultTypes: ["violations"] }));
      const serious = violations.filter(({ impact }) => impact === "serious" || impact === "critical");
      assert.deepEqual(serious.map(({ id, nodes }) => `${colorScheme}: ${id} at ${nodes[0].html.slice(0, 200)}`), []);
    }
    await page.setViewportSize({ width: 390, height: 800 });
    if (directory) await page.screenshot({ path: `${directory}/${name}-phone.png`, fullPage: true });
    const width = await page.evaluate(() => document.scrollingElement.scrollWidth);
    await page.setViewportSize(desktop);
    assert.ok(width <= 390, `the page is ${width} px wide`);
  },
  // Serves the sample page, with the SignalR client that the tests have installed.
  serve(sample, port) {
    const client = "node_modules/@microsoft/signalr/dist/browser/signalr.min.js";
    const files = { "/": `${sample}/index.html`, "/board.js": `${sample}/board.js`, [`/${client}`]: resolve(client.slice(13)) };
    return new Promise((listening) => createServer(({ url }, response) => {
      response.writeHead(files[url] ? 200 : 404, { "Content-Type": url.endsWith(".js") ? "text/javascript" : "text/html" });
      response.end(files[url] && readFileSync(files[url]));
    }).listen(Number(port), "127.0.0.1", listening));
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  if (line === "end") break;
  const [, verb, ...rest] = line.split(" ");
  try {
    await commands[verb](...rest.join(" ").split(" | "));
    assert.deepEqual(errors.splice(0), []);
    assert.equal(await page.locator(".injected").count(), 0, "a user's text became markup");
    console.log(`done ${line}`);
  } catch (error) {
    const text = `${error.message} ${errors} — the page shows: ${(await page.innerText("body")).slice(0, 3000)}`;
    console.log(`FAILED ${line}: ${text.replaceAll("\n", " ")}`);
  }
}

await browser.close();
process.exit();
