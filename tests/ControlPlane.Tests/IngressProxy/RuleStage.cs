using System.Collections.Immutable;
using System.Net;
using System.Text;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.IngressProxy;
using ControlPlane.IngressProxy.Listeners;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.IngressProxy;

/// <summary>The proxy in process, with an app as <c>s1</c> and an authentication service as <c>s2</c>.</summary>
internal sealed class RuleStage : IAsyncDisposable
{
    /// <summary>From <c>openssl passwd</c> and crypt(3). Each password is <c>secret</c>.</summary>
    public const string Users = """
        # comment
        apr:$apr1$FrYTrIAp$EMtkT8M1ZqSj/y6tumht8.
        md5:$1$ju3Moa.X$98OhxmsBUFJhS3e4LKG1d/
        bcrypt:$2y$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW:comment
        sha:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=
        plain:{PLAIN}secret
        locked:!

        """;

    private readonly List<IAsyncDisposable> _servers = [];
    private readonly IngressListener _listener;

    private RuleStage() =>
        _listener = new(Forwarder.HandleAsync, null, TimeProvider.System) { IsTcpBalancer = Forwarder.IsTcpBalancer };

    public IngressForwarder Forwarder { get; } = new(TimeProvider.System, NullLogger.Instance);

    public IPEndPoint Address => _listener.Address;

    public int AppPort { get; private set; }

    public int AuthPort { get; set; }

    public static async Task<RuleStage> StartAsync()
    {
        var stage = new RuleStage();
        var secret = SecretOf("one", Users);
        stage.Forwarder.Rules.SecretOf = name => name is { Namespace: "one", Name: "users" } ? secret : null;
        stage.AppPort = await stage.ServeAsync(EchoAsync);
        stage.AuthPort = await stage.ServeAsync(AuthenticateAsync);
        await stage._listener.ListenAsync("127.0.0.1:0", CancellationToken.None);
        return stage;
    }

    public static Secret SecretOf(string @namespace, string users) => new()
    {
        Metadata = new() { Namespace = @namespace },
        Data = new Dictionary<string, byte[]> { ["auth"] = Encoding.UTF8.GetBytes(users) },
    };

    public static string Basic(string credentials) =>
        $"Basic {Convert.ToBase64String(Encoding.UTF8.GetBytes(credentials))}";

    /// <param name="annotations">
    /// Words of the form <c>NAME=VALUE</c>, with <c>·</c> for a space. A name without a prefix gets nginx's.
    /// </param>
    public static IngressView IngressOf(
        string host, string path, string annotations = "", string type = "Prefix", int service = 1)
    {
        var ingress = IngressProxyTests.IngressOf("one", host, path, service, type);
        var map = annotations.Split(' ', StringSplitOptions.RemoveEmptyEntries)
            .Select(word => word.Replace('·', ' ').Split('=', 2))
            .ToImmutableDictionary(pair => (pair[0].Contains('/') ? "" : IngressPolicy.Nginx) + pair[0], one => one[1]);

        // The stage has only HTTP, from which a host with a certificate redirects before it asks for a password.
        if (annotations.Contains("auth-type")) ingress = ingress with { Spec = ingress.Spec with { Tls = null } };
        return ingress with { Metadata = ingress.Metadata with { Name = host + path, Annotations = map } };
    }

    /// <summary>Returns the status, the headers that rules set, and what the app has received.</summary>
    public static async Task<string> AskAsync(
        IPEndPoint proxy, string host, string target, string headers = "", string method = "GET", string body = "")
    {
        using var client = await RawPeer.ConnectAsync(proxy);
        await client.SendAsync($"{method} {target} HTTP/1.1\r\nHost: {host}\r\n{headers}\r\n{body}");
        var head = await client.ReadHeadAsync();
        var status = head.Split(' ')[1];
        var shown = head.Split("\r\n").Select(line => line.Split(": ", 2))
            .Where(line => line[0] is "Location" or "Set-Cookie" || (line[0] == "WWW-Authenticate" && status == "401"))
            .Select(line => line[1])
            .Concat(head.Split("\r\n").Where(line => line.Split('-')[0] is "Access" or "Rule"))
            .Order(StringComparer.Ordinal);
        return string.Join(' ', [status, .. shown, status == "200" ? await client.ReadBodyAsync(head) : ""]).Trim();
    }

    public Task<string> AskAsync(string host, string target, string headers = "") =>
        AskAsync(Address, host, target, headers);

    public IngressClaims Route(List<IngressView> ingresses)
    {
        var claims = IngressClaims.Of(ingresses, [], []);
        Forwarder.Routes = new(claims, [IngressProxyTests.ServiceOf("one", 1), IngressProxyTests.ServiceOf("one", 2)],
            [IngressProxyTests.SliceOf("one", 1, AppPort), IngressProxyTests.SliceOf("one", 2, AuthPort)]);
        return claims;
    }

    /// <returns>The port on loopback.</returns>
    public async Task<int> ServeAsync(RequestDelegate handler)
    {
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        var server = builder.Build();
        _servers.Add(server);
        server.Run(handler);
        await server.StartAsync();
        return new Uri(server.Urls.Single()).Port;
    }

    public async ValueTask DisposeAsync()
    {
        await _listener.DisposeAsync();
        Forwarder.Dispose();
        foreach (var server in _servers) await server.DisposeAsync();
    }

    // Like a CGI program, it cannot tell an underscore from a hyphen.
    private static async Task EchoAsync(HttpContext context)
    {
        await context.Request.Body.CopyToAsync(Stream.Null);
        context.Response.Headers["Rule-App"] = context.Request.Headers["Rule-App"];
        var identity = context.Request.Headers.Where(header =>
            header.Key.ToLowerInvariant().Replace('_', '-') is "x-user" or "x-auth-request-email" or "authorization");
        var values = identity.Select(header => $"{header.Value}").Order(StringComparer.Ordinal);
        var target = context.Features.Get<IHttpRequestFeature>()!.RawTarget;
        await context.Response.WriteAsync(string.Join(' ', values.Prepend(target)));
    }

    // The cookie is the status to return. Without one, only URLs that end in /free are admitted, as nobody.
    private static Task AuthenticateAsync(HttpContext context)
    {
        var headers = context.Request.Headers;
        var response = context.Response;
        var isFree = headers["X-Original-URL"].Any(url => url!.EndsWith("/free", StringComparison.Ordinal));
        if (!int.TryParse(headers.Cookie, out var status)) status = isFree ? 204 : 401;
        response.StatusCode = status;
        if (status == 302) response.Headers.Location = "/free";
        if (status == 401) response.Headers.WWWAuthenticate = "Bearer";
        if (status != 200) return Task.CompletedTask;
        response.Headers["X-User"] = "dana";
        response.Headers.SetCookie = "renewed=1";
        response.ContentLength = 2;
        return response.WriteAsync("ok");
    }
}
