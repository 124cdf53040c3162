using System.Net;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Harness;
using static ControlPlane.Tests.IngressProxy.RuleStage;

namespace ControlPlane.Tests.IngressProxy;

/// <summary>
/// Compares each rule with the directives that stand for it in nginx. Each rule has a host, on which it covers
/// <c>/admin</c> except <c>/admin/pub</c>. All other paths and hosts lead to the same app without a rule.
/// </summary>
public sealed class NginxRulesTests
{
    private const string Nginx = "/usr/sbin/nginx";
    private const string HeadersModule = "/usr/lib/nginx/modules/ngx_http_headers_more_filter_module.so";
    private const string Password = "auth-type=basic auth-secret=users auth-realm=Staff";
    private const string Allowlist = "whitelist-source-range=10.0.0.0/8,fd00::1";
    private const string Service = "auth-url=http://s2.one.svc/check auth-response-headers=X-User";
    private const string Allow = "allow 10.0.0.0/8; allow fd00::1; deny all;";
    private const string AuthBasic = "auth_basic Staff; auth_basic_user_file users; proxy_set_header Authorization '';";

    private const string AuthRequest = """
        auth_request /_auth; auth_request_set $user $upstream_http_x_user;
        proxy_set_header X-User $user; proxy_set_header X_User '';
        auth_request_set $renewed $upstream_http_set_cookie; add_header Set-Cookie $renewed;
        """;

    private const string Snippet = """
        add_header Rule-Ok "a; b=#'c'"; # add_header Rule-Comment a;
        add_header 'Rule-App' added always; more_set_headers "Rule-App: set" 'Rule-Tight:1' Rule-None;
        proxy_set_header X-User fixed; proxy_set_header X_User ""; proxy_http_version 1.1;
        proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection "upgrade";
        """;

    private const string Cors = "enable-cors=true cors-allow-methods=GET,PUT cors-allow-headers=X-A cors-max-age=5";

    private const string CorsHeaders = """
        more_set_headers 'Access-Control-Allow-Origin: $allowed' 'Access-Control-Allow-Credentials: true'
          'Access-Control-Allow-Methods: GET,PUT' 'Access-Control-Allow-Headers: X-A' 'Access-Control-Max-Age: 5';
        """;

    private const string CorsResponses = $$"""
        set $asked $request_method$allowed;
        if ($allowed) { {{CorsHeaders}} } if ($asked ~ ^OPTIONS.) { {{CorsHeaders}} return 204; }
        """;

    private const string TwoOrigins = """
        set $allowed ''; if ($http_origin ~* ^https://(a|[a-z0-9-]+[.]b)[.]test$) { set $allowed $http_origin; }
        """;

    // The statuses are those that the generated requests must get from nginx.
    private static readonly Rule[] Rules =
    [
        new("allow", Allowlist, Allow, "403"),
        new("deny", "denylist-source-range=10.1.0.0/16,127.0.0.1", "deny 10.1.0.0/16; deny 127.0.0.1;", "403"),
        new("basic", Password, AuthBasic, "401"),
        new("all", $"{Allowlist} {Password}", Allow + AuthBasic, "403"),
        new("any", $"{Allowlist} {Password} satisfy=any", $"{Allow} {AuthBasic} satisfy any;", "401"),
        new("forward", Service, AuthRequest, "401 403 500"),
        new("signin", $"{Service} auth-signin=https://$host/in?rd=$request_uri",
            $"{AuthRequest} error_page 401 = @signin;", "302 403"),
        new("moved", "permanent-redirect=https://new.test$request_uri", "return 301 https://new.test$request_uri;",
            "301"),
        new("away", "temporal-redirect=$scheme://new.test/ temporal-redirect-code=307",
            "return 307 $scheme://new.test/;", "307"),
        new("tls", "force-ssl-redirect=true", "return 308 https://$host$request_uri;", "308"),
        new("alias", "from-to-www-redirect=true", "", "308"),
        new("strip", "rewrite-target=/v1/$2", "rewrite '(?i)/admin(/|$)(.*)' /v1/$2 break;", "200", "/admin(/|$)(.*)"),
        new("regex", $"{Password} use-regex=true", AuthBasic, "401", "/admin/?(.*)"),
        new("query", "temporal-redirect=https://new.test/$request_method$is_args$args",
            "return 302 https://new.test/$request_method$is_args$args;", "302"),
        new("snippet", $"{Password} configuration-snippet={Snippet.Replace(' ', '·')}", AuthBasic + Snippet, "200 401"),
        new("clear", "configuration-snippet=more_clear_headers·Rule-App;", "more_clear_headers Rule-App;", "200"),
        new("cors", Cors, $"set $allowed *; {CorsResponses}", "200 204"),
        new("origins", $"{Password} {Cors} cors-allow-origin=https://a.test,https://*.b.test",
            AuthBasic + TwoOrigins + CorsResponses, "200 204 401"),
        new("size", "proxy-body-size=1k", "client_max_body_size 1k;", "200 413"),
    ];

    [Theory(Explicit = true, Timeout = TestTimeout.WholeTestMs)]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Nothing_that_nginx_denies_is_served_and_plain_requests_get_its_response(bool isBehindBalancer)
    {
        Assert.SkipUnless(File.Exists(Nginx) && File.Exists(HeadersModule), "nginx or headers-more is not installed");
        var token = TestContext.Current.CancellationToken;
        await using var stage = await StartAsync();
        stage.Route([IngressOf("", "/"), .. Rules.SelectMany(IngressesOf)]);
        if (isBehindBalancer) stage.Forwarder.Forwarded = new([IPNetwork.Parse("127.0.0.1/32")], []);
        using var scratch = new Scratch();
        var theirs = new IPEndPoint(IPAddress.Loopback, Scratch.FreePorts(1)[0]);
        await File.WriteAllTextAsync(scratch["users"], Users.Replace("locked:!", ""), token);
        await File.WriteAllTextAsync(scratch["nginx.conf"], ConfigurationOf(theirs, stage, isBehindBalancer), token);
        await using var nginx = BinaryProcess.Start(
            Nginx, scratch.DirectoryPath, null, ["-p", ".", "-c", scratch["nginx.conf"], "-e", "stderr"]);
        await nginx.WaitForLineAsync("getrlimit");

        var seed = int.Parse(Environment.GetEnvironmentVariable("PROPERTY_SEED") ?? "1");
        var random = new Random(seed);
        List<string> failures = [];
        foreach (var rule in Rules)
        {
            HashSet<string> seen = [];
            for (var i = 0; i < 300; i++)
            {
                var isPlain = i % 2 == 0;
                var (host, target, headers) = Generate(random, rule, isPlain);
                var (method, framing, body) = GenerateBody(random, rule, isPlain);
                headers += framing;
                var ours = await AskAsync(stage.Address, host, target, headers, method, body);
                var reference = await AskAsync(theirs, host, target, headers, method, body);
                seen.Add(reference[..3]);

                // Only nginx rejects a path above the root, on any route.
                var isSafe = ours[..3] != "200" || reference[..3] is "200" or "400";
                var isLeaked = ours.Contains("forged") && reference[..3] == "200" && !reference.Contains("forged");
                if (isPlain ? ours == reference : isSafe && !isLeaked) continue;
                failures.Add($"{method} {host} {target}\n{headers}ours: {ours}\nnginx: {reference}");
            }

            failures.AddRange(rule.Statuses.Split(' ').Except(seen).Select(status => $"{rule.Name}: no {status}"));
        }

        Assert.True(failures.Count == 0, $"seed {seed}:\n{string.Join("\n----\n", failures.Take(12))}");
    }

    private static IngressView[] IngressesOf(Rule rule) =>
    [
        IngressOf(rule.Host, "/"), IngressOf(rule.Host, "/admin/pub"),
        IngressOf(rule.Host, rule.Pattern ?? "/admin", rule.Annotations,
            rule.Pattern is null ? "Prefix" : "ImplementationSpecific"),
    ];

    private static (string Host, string Target, string Headers) Generate(Random random, Rule rule, bool isPlain)
    {
        string Pick(params string[] choices) => choices[random.Next(choices.Length)];
        string Repeat(int countMax, Func<string> next) =>
            string.Concat(Enumerable.Range(0, random.Next(countMax + 1)).Select(_ => next()));
        string Maybe(string name, params string[] values) => Pick("", $"{name}: {Pick(values)}\r\n");
        string Segment() => Pick("/", "/", "/", "//", "%2F", "\\") + Pick(
            "admin", "admin", "pub", "ADMIN", "%61dmin", "..", "..", "%2e%2E", ".", "..;", "admin;a", "admin#", "x");

        var login = Basic($"{Pick("apr", "md5", "bcrypt", "sha", "plain", "locked", "")}:{Pick("secret", "Secret")}");
        var headers = Maybe("Authorization", login, login, login, $"b{login[1..]}", "Basic", "Basic !", "Bearer a")
            + Maybe("Origin", "https://a.test", "https://A.test", "https://x.b.test", "https://x.y.b.test",
                "https://.b.test", "https://a.test.other", "http://a.test", "null")
            + Maybe("Rule-App", "own")
            + Maybe("Cookie", "200", "200", "204", "302", "403", "500")
            + Maybe("X-Forwarded-For", "10.1.2.3", "10.2.0.1", "192.0.2.1", "10.2.0.1, 192.0.2.1", "fd00::1", "none",
                "10.2.0.1, 127.0.0.1", "::ffff:10.1.0.1", "10.2.0.1, none")
            + Maybe(Pick("X-User", "x-user", "X_User"), "forged")
            + Maybe(Pick("X-Real-IP", "X_Forwarded_For", "Forwarded"), "10.2.0.1", "for=10.2.0.1")
            + Maybe(Pick("X-Original-URL", "X-Forwarded-Host", "ControlPlane-Expect-Pods"), "/free", "none");
        var name = rule.Name == "alias" ? Pick(rule.Host, $"www.{rule.Host}") : rule.Host;
        if (isPlain)
        {
            var rest = Repeat(2, () => Pick("/a", "/free", "/a%20b", "/%C3%A9", "/%E9", "/a%3Fb%25", "/a+b:@", "/%41"));
            var start = Pick("/admin", "/admin", "/admin", "/%61dmin", "/admin/pub", "/other");
            return (name, start + rest + Pick("", "/", "?a=%2F&b"), headers);
        }

        headers += Maybe("Connection", "X-Forwarded-For", "X-Real-IP", "X-User", "X-Original-URL");
        var host = Pick(name, name.ToUpperInvariant()) + Pick("", "", ".", ":80", ".:8080");
        var target = Pick("/admin", "/admin/pub", "/x", "/") + Repeat(4, Segment);
        return random.Next(8) == 0 ? ("open.test", $"http://{host}{target}", headers) : (host, target, headers);
    }

    private static (string Method, string Framing, string Body) GenerateBody(Random random, Rule rule, bool isPlain)
    {
        if (!isPlain) return ("GET", "", "");
        if (rule.Name != "size") return (random.Next(3) == 0 ? "OPTIONS" : "GET", "", "");

        // The proxy counts the framing of chunks, and nginx does not.
        var isChunked = random.Next(2) == 0;
        int[] sizes = [1, isChunked ? 1000 : 1024, 1025, 3000];
        var body = new string('a', sizes[random.Next(sizes.Length)]);
        return isChunked ? ("PUT", "Transfer-Encoding: chunked\r\n", $"{body.Length:x}\r\n{body}\r\n0\r\n\r\n")
            : ("PUT", $"Content-Length: {body.Length}\r\n", body);
    }

    private static string ConfigurationOf(IPEndPoint address, RuleStage stage, bool isBehindBalancer)
    {
        const string RealIp = "set_real_ip_from 127.0.0.1; real_ip_header X-Forwarded-For; real_ip_recursive on;";
        var pass = $"proxy_pass http://127.0.0.1:{stage.AppPort};";
        return $$"""
            load_module {{HeadersModule}};
            daemon off; master_process off; pid nginx.pid; error_log stderr notice; events {}
            http {
              access_log off; error_log stderr emerg; underscores_in_headers on; {{(isBehindBalancer ? RealIp : "")}}
              client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
              server { listen {{address}} default_server; location / { {{pass}} } }
              server { listen {{address}}; server_name www.alias.test; return 308 $scheme://alias.test$request_uri; }
              {{string.Concat(Rules.Select(ServerOf))}}
            }
            """;

        string ServerOf(Rule rule)
        {
            string[] locations = rule.Pattern is null ? ["= /admin", "/admin/"] : [$"~* '^{rule.Pattern}'"];

            // With one expression, ingress-nginx makes all paths of the host expressions, the longest first.
            string[] open = rule.Pattern is null ? ["= /admin/pub", "/admin/pub/", "/"] : ["~* ^/admin/pub", "~* ^/"];
            return $$"""
                server {
                  listen {{address}}; server_name {{rule.Host}};
                  {{string.Concat(locations.Select(one => $"location {one} {{ {rule.Directives} {pass} }} "))}}
                  {{string.Concat(open.Select(one => $"location {one} {{ {pass} }} "))}}
                  location @signin { return 302 https://$host/in?rd=$request_uri; }
                  location = /_auth {
                    internal; proxy_pass http://127.0.0.1:{{stage.AuthPort}}/check;
                    proxy_set_header X-Original-URL $scheme://$http_host$request_uri;
                  }
                }

                """;
        }
    }

    private sealed record Rule(
        string Name, string Annotations, string Directives, string Statuses, string? Pattern = null)
    {
        public string Host => $"{Name}.test";
    }
}
