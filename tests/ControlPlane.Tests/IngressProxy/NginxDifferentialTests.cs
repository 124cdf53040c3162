using System.Net;
using System.Net.Sockets;
using ControlPlane.Harness;

namespace ControlPlane.Tests.IngressProxy;

/// <summary>
/// Sends the same bytes through the proxy and through nginx. <see cref="Comparable"/> and <see cref="Differences"/> are
/// the list of differences in the ingress guide.
/// </summary>
public sealed class NginxDifferentialTests
{
    private const string Nginx = "/usr/sbin/nginx";
    private const string Ok = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok", Host = "Host: a.test\r\n";

    private static readonly string[] Framing = ["connection", "content-length", "transfer-encoding"];

    private static readonly string[] Targets =
    [
        "/a/group%2Fproject", "/a/group%252Fproject", "/x/https%3A%2F%2Fh/ws", "/a%40b%3Ac", "/caf%E9", "/a%3Bb;c",
        RawPeer.Utf8("/grüß?x=é"), "/caf\u00e9",
        "/a/../b/./c//d", "/a/%2e%2e/b", "/?", "/a?b?c=%zz&&", "/a\\b", "/a#b",
        "/{\"a\"|^`}<>", "/a%00b", "/a b c", "http://a.test/a%2Fb?c", $"/{new string('a', 30_000)}",
    ];

    private static readonly Case[] Written =
    [
        new(Get("/", "Cookie: n=Jos\u00e9\r\nCookie: b=1\r\nuser-AGENT: x\r\nA_b: 1\r\nEmpty:\r\nA:  b \r\n")),
        new(Get("/", "Proxy-Authorization: x\r\nUpgrade-Insecure-Requests: 1\r\nContent-Type: ;\r\n")),
        new(Get("/", string.Concat(Enumerable.Range(0, 200).Select(i => $"H{i}: {new string('a', 300)}\r\n")))),
        new(Get("/", "Connection: Upgrade\r\nUpgrade: tcp\r\n"),
            "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n"),
        new($"GET / HTTP/1.0\r\n{Host}\r\n"),
        new($"GET / HTTP/1.1\n{Host}A: b\n\n"),
        new("GET / HTTP/1.1\r\n\r\n"),
        new(Get("/", "Host: b.test\r\n")),
        new(Get("/", "Content-Length: 1\r\nContent-Length: 2\r\n") + "ab"),
        new(Get("/", "Content-Length: 5\r\nTransfer-Encoding: chunked\r\n") + "0\r\n\r\n"),
        new(Get("/", "Transfer-Encoding: gzip, chunked\r\n") + "0\r\n\r\n"),
        new(Get("/", "Transfer-Encoding : chunked\r\n") + "0\r\n\r\n"),
        new($"POST / HTTP/1.1\r\n{Host}Content-Length: 4\r\n\r\nabcd"),
        new($"HEAD / HTTP/1.1\r\n{Host}\r\n", "HTTP/1.1 200 OK\r\nContent-Length: 7\r\n\r\n"),
        new(Get("/"), $"HTTP/1.1 302 Elsewhere\r\nLocation: {RawPeer.Utf8("/grüß")}\r\nContent-Length: 0\r\n\r\n"),
        new(Get("/"), "HTTP/1.1 204 No Content\r\nContent-Length: 2\r\n\r\n"),
        new(Get("/"), "HTTP/1.1 304 Not Modified\r\nETag: \"a\"\r\nContent-Length: 2\r\n\r\n"),
        new(Get("/"), "HTTP/1.0 200 OK\r\nServer: pod\r\nAlt-Svc: clear\r\nStrict-Transport-Security: x\r\n\r\nall"),
        new(Get("/"), "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2;x=y\r\nok\r\n0\r\nA: b\r\n\r\n"),
        new(Get("/"), $"HTTP/1.1 200 OK\r\nSet-Cookie: {new string('a', 100_000)}\r\nSet-Cookie: b\r\nEmpty:\r\n\r\n"),
    ];

    /// <summary>Cases with what only our side of the transcript has, and what only nginx's has.</summary>
    private static readonly (Case Case, string Ours, string Theirs)[] Differences =
    [
        (new(Get("/", "Connection: X-Hop\r\nX-Hop: 1\r\n")), "a.test\n\n", "X-Hop: 1"),
        (new(Get("/", "Expect: 100-continue\r\n")), "Expect: 100-continue", "a.test\n\n"),
        (new(Get("/100%")), "GET /100% ", "status 400"),
        (new(Get("/../a")), "GET /../a ", "status 400"),
        (new($"TRACE / HTTP/1.1\r\n{Host}\r\n"), "TRACE / ", "status 405"),
        (new($"OPTIONS * HTTP/1.1\r\n{Host}\r\n"), "OPTIONS * ", "status 400"),
    ];

    [Fact(Explicit = true, Timeout = TestTimeout.WholeTestMs)]
    public async Task The_pod_and_the_client_see_the_same_bytes_as_through_nginx()
    {
        Assert.SkipUnless(File.Exists(Nginx), "nginx is not installed");
        var token = TestContext.Current.CancellationToken;
        await using var proxy = new RawProxy();
        await proxy.Listener.ListenAsync("127.0.0.1:0", token);
        using var scratch = new Scratch();
        var theirs = new IPEndPoint(IPAddress.Loopback, Scratch.FreePorts(1)[0]);
        await File.WriteAllTextAsync(scratch["nginx.conf"], ConfigurationOf(theirs, proxy.PodPort), token);
        await using var nginx =
            BinaryProcess.Start(Nginx, scratch.DirectoryPath, null, ["-p", ".", "-c", "nginx.conf", "-e", "stderr"]);
        await nginx.WaitForLineAsync("getrlimit");

        var seed = int.Parse(Environment.GetEnvironmentVariable("PROPERTY_SEED") ?? "1");
        var random = new Random(seed);
        var generated = Enumerable.Range(0, 300).Select(_ => Generate(random)).ToList();
        List<string> failures = [];
        foreach (var one in Targets.Select(target => new Case(Get(target))).Concat(Written).Concat(generated))
        {
            var (ours, reference) = await RunBothAsync(one);
            if (ours == reference && (!generated.Contains(one) || ours.Contains("X-Forwarded-For"))) continue;
            var start = Math.Max(0, ours.AsSpan().CommonPrefixLength(reference) - 100);
            failures.Add($"{Cut(one.Request)}\nours: {Cut(ours[start..])}\nnginx: {Cut(reference[start..])}");
        }

        foreach (var (one, onlyOurs, onlyTheirs) in Differences)
        {
            var (ours, reference) = await RunBothAsync(one);
            if (Has(ours, onlyOurs) && Has(reference, onlyTheirs) && ours != reference) continue;
            failures.Add($"{one.Request}\nours: {ours}\nnginx: {reference}");
        }

        Assert.True(failures.Count == 0, $"seed {seed}:\n{string.Join("\n----\n", failures.Take(12))}");

        async Task<(string, string)> RunBothAsync(Case one) =>
            (await RunAsync(proxy.Listener.Address, proxy.Pod, one), await RunAsync(theirs, proxy.Pod, one));

        static bool Has(string transcript, string part) =>
            transcript.Replace("X-Forwarded-For: 127.0.0.1\n", "").Contains(part);

        static string Cut(string text) => text[..Math.Min(text.Length, 300)];
    }

    private static string Get(string target, string headers = "") => $"GET {target} HTTP/1.1\r\n{Host}{headers}\r\n";

    private static Case Generate(Random random)
    {
        string Pick(params string[] choices) => choices[random.Next(choices.Length)];
        string Repeat(int countMax, Func<string> next) =>
            string.Concat(Enumerable.Range(0, random.Next(countMax + 1)).Select(_ => next()));
        string Byte(int min) => $"{(char)random.Next(min, 256)}".Replace("\x7f", "~");
        string Piece() => Pick(Pick("a", "Z", ".", "/", "//", "/./", ";", ":", "@", "+", "=", "&", "~", "\\", "|", "'"),
            $"%{random.Next(1, 256):X2}", $"%{random.Next(1, 256):x2}", Pick("%2F", "%2f", "%25", "%2e"), Byte(128));
        string Headers(params string[] names) => Repeat(6, () => $"{Pick(names)}: v{Repeat(30, () => Byte(32))}v\r\n");
        string Body()
        {
            var bytes = Repeat(random.Next(10) == 0 ? 100_000 : 100, () => $"{(char)random.Next(256)}");
            return random.Next(2) == 0 ? $"Content-Length: {bytes.Length}\r\n\r\n{bytes}"
                : "Transfer-Encoding: chunked\r\n\r\n" + string.Concat(bytes.Chunk(random.Next(1, 50_000))
                    .Select(chunk => $"{chunk.Length:x}\r\n{new string(chunk)}\r\n")) + "0\r\n\r\n";
        }

        // The prefix leaves room for "..", which nginx rejects above the root.
        var target = $"/1/2/3/4/5/6/7/8/{Repeat(12, Piece)}{Pick("", $"?{Repeat(8, Piece)}")}";
        return new($"{Pick("GET", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "PROPFIND")} {target} HTTP/1.1\r\n{Host}"
            + Headers("Accept", "cookie", "Cookie", "X-A", "x_b", "REFERER", "Content-Language", "Accept-Encoding")
            + Pick("\r\n", Body()),
            $"HTTP/1.1 {Pick("200 OK", "201 Made", "404 Nope", "418 Teapot", "503 Busy")}\r\n"
            + Headers("Set-Cookie", "X-A", "x-b", "Cache-Control", "Link", "Content-Disposition") + Body());
    }

    /// <summary>Returns what the pod and the client received, or only the status if the pod received nothing.</summary>
    private static async Task<string> RunAsync(IPEndPoint proxy, TcpListener pod, Case one)
    {
        using var stop = new CancellationTokenSource();
        var served = ServeAsync();
        using var client = await RawPeer.ConnectAsync(proxy);
        await client.SendAsync(one.Request);
        var head = await client.ReadHeadAsync();
        if (head == "HTTP/1.1 100 Continue") head = await client.ReadHeadAsync();
        var status = head.Split(' ')[1];
        await stop.CancelAsync();
        if (await served is not { } request) return $"status {status}";
        var hasBody = !one.Request.StartsWith("HEAD", StringComparison.Ordinal) && status is not ("204" or "304");
        var content = hasBody ? await client.ReadBodyAsync(head) : "";
        return $"{request}\n{Comparable(head, isResponse: true)}\n\n{content}";

        async Task<string?> ServeAsync()
        {
            try
            {
                using var peer = new RawPeer(await pod.AcceptSocketAsync(stop.Token));
                var received = await peer.ReadHeadAsync();
                var body = await peer.ReadBodyAsync(received);
                await peer.SendAsync(one.Response.Insert(one.Response.IndexOf('\n') + 1, "Connection: close\r\n"));
                return $"{Comparable(received, isResponse: false)}\n\n{body}";
            }
            catch (OperationCanceledException)
            {
                return null;
            }
        }
    }

    private static string Comparable(string head, bool isResponse)
    {
        var lines = head.Split("\r\n");
        var headers = lines[1..].Select(line => (Name: line.Split(':')[0].ToLowerInvariant(), Line: line))
            .Where(header => !Framing.Contains(header.Name));
        return string.Join('\n', (isResponse
            ? headers.Where(header => header.Name != "date" && header.Line != "Server: controlplane")
                .OrderBy(header => header.Name, StringComparer.Ordinal)
                .Select(header => header.Name + header.Line[header.Name.Length..].TrimEnd(' '))
                .Where(line => line != "server: nginx")
            : headers.Where(header => header.Name is not ("x-real-ip" or "x-forwarded-proto" or "x-forwarded-host"
                    or "x-forwarded-port"))
                .OrderBy(header => header.Name is not ("host" or "x-forwarded-for" or "upgrade"))
                .Select(header => header.Line)).Prepend(lines[0]));
    }

    private static string ConfigurationOf(IPEndPoint address, int podPort) => $$"""
        daemon off; master_process off; pid nginx.pid; error_log stderr notice; events {}
        http {
          access_log off; server_tokens off; underscores_in_headers on; client_max_body_size 0;
          large_client_header_buffers 4 64k; proxy_buffer_size 128k; proxy_buffers 4 128k;
          client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
          server {
            listen {{address}};
            location / {
              proxy_pass http://127.0.0.1:{{podPort}}; proxy_http_version 1.1; proxy_redirect off;
              proxy_buffering off; proxy_request_buffering off; proxy_pass_header Server;
              proxy_set_header Host $http_host; proxy_set_header X-Forwarded-For $remote_addr;
              proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection upgrade;
            }
          }
        }
        """;

    private sealed record Case(string Request, string Response = Ok);
}
