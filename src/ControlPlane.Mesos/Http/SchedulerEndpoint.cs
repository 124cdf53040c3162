using System.Buffers.Text;
using System.Collections.Concurrent;
using System.Text;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Views;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Mesos.Protocol;
using ControlPlane.Mesos.Sessions;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.Mesos.Http;

/// <summary>Serves the Mesos v1 scheduler API on the leader, and redirects to it on the other servers.</summary>
/// <param name="client">The server's own API client.</param>
/// <param name="authenticate">Returns the user of a token, or throws a 401.</param>
public sealed class SchedulerEndpoint(
    IResourceClient client, Func<string, CancellationToken, Task<MesosPrincipal>> authenticate)
{
    public const int BodyBytesMax = 3 << 20;

    private const string StreamIdHeader = "Mesos-Stream-Id";

    // Bounds the memory of one user's waiting calls, over all of its frameworks.
    private const int UserBytesMax = 16 << 20;

    private static readonly ResourceKey LeaderLease = new(Lease.Resource, "kube-system", "mesos-leader");

    private readonly ConcurrentDictionary<string, long> _bytesByUser = [];
    private volatile MesosMaster? _master;

    /// <summary>The <c>host:port</c> at which frameworks reach this server. Set it before the first term.</summary>
    public string Address { get; set; } = "";

    /// <summary>Creates the controller that holds the subscriptions during one leadership term.</summary>
    public IController NewController(ControllerContext context) => _master = new(context) { Announce = AnnounceAsync };

    public async Task ServeAsync(HttpContext http)
    {
        try
        {
            await (http.Request.Path.Value switch
            {
                // pymesos requests this first.
                "/version" => http.Response.WriteAsync("""{"version":"1.4.0"}""", http.RequestAborted),
                "/api/v1/scheduler" or "/master/api/v1/scheduler" =>
                    _master is { Ended.IsCancellationRequested: false } master ? CallAsync(http, master)
                        : RedirectAsync(http),
                _ => throw ApiErrors.NotServed(
                    "only /api/v1/scheduler is served; the operator API and frameworks built on libmesos do not work"),
            });
        }
        catch (ApiException error) when (!http.Response.HasStarted)
        {
            http.Response.StatusCode = error.Status.Code;
            http.Response.ContentType = "text/plain; charset=utf-8";
            if (error.Status.Code == 401) http.Response.Headers.WWWAuthenticate = "Basic realm=\"mesos\"";
            if (error.Status.Code == 429) http.Response.Headers.RetryAfter = "1";
            await http.Response.WriteAsync($"{error.Message}\n", http.RequestAborted);
        }
    }

    private static string TokenOf(HttpRequest request) =>
        request.Headers.Authorization.ToString().Split(' ') is [var scheme, var encoded]
            && scheme.Equals("Basic", StringComparison.OrdinalIgnoreCase) && Base64.IsValid(encoded)
            && Encoding.UTF8.GetString(Convert.FromBase64String(encoded)).Split(':') is [_, .., var password]
            ? password.Trim() : throw ApiErrors.Unauthorized(
                "use basic authentication with any user name, and `kubectl create token ACCOUNT` as the password");

    private async Task CallAsync(HttpContext http, MesosMaster master)
    {
        if (!HttpMethods.IsPost(http.Request.Method)) throw ApiErrors.MethodNotAllowed("use POST");
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted, master.Ended);
        var user = await authenticate(TokenOf(http.Request), http.RequestAborted);
        using var body = new MemoryStream();
        try
        {
            await ReadAsync(http.Request, user.Name, body, stop.Token);
            var call = MesosCodec.Decode(body.GetBuffer().AsSpan(0, (int)body.Length), http.Request.ContentType);
            if (call.Type == CallType.Subscribe)
            {
                await StreamAsync(http, master, user, call, stop.Token);
                return;
            }

            await master.CallAsync(user, call, http.Request.Headers[StreamIdHeader], stop.Token);
            http.Response.StatusCode = StatusCodes.Status202Accepted;
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            if (http.Response.HasStarted || http.RequestAborted.IsCancellationRequested) return;
            throw ApiErrors.ServiceUnavailable("the leader has changed; subscribe again, and reconcile");
        }
        finally
        {
            if (Charge(user.Name, -body.Length) == 0) _bytesByUser.TryRemove(new(user.Name, 0));
        }
    }

    private async Task ReadAsync(HttpRequest request, string user, MemoryStream body, CancellationToken stop)
    {
        var buffer = new byte[4096];
        while (await request.Body.ReadAsync(buffer, stop) is > 0 and var count)
        {
            body.Write(buffer, 0, count);
            if (Charge(user, count) > UserBytesMax)
            {
                throw ApiErrors.TooManyRequests($"calls of {UserBytesMax} bytes are waiting; send fewer at once", 1);
            }

            if (body.Length > BodyBytesMax) throw ApiErrors.TooLarge($"a call has at most {BodyBytesMax} bytes");
        }
    }

    private long Charge(string user, long bytes) => _bytesByUser.AddOrUpdate(user, bytes, (_, sum) => sum + bytes);

    private async Task StreamAsync(
        HttpContext http, MesosMaster master, MesosPrincipal user, Call call, CancellationToken stop)
    {
        var mediaType = http.Response.ContentType = MesosCodec.Negotiate(http.Request.Headers.Accept.ToString());
        MesosSession? session = null;
        try
        {
            session = await master.SubscribeAsync(user, call, stop);
            http.Response.Headers[StreamIdHeader] = session.StreamId;
            await foreach (var next in session.Events.ReadAsync(stop))
            {
                await WriteAsync(next);
                if (next.Type != EventType.Heartbeat) continue;
                // End the stream when the token expires or a permission is withdrawn.
                user = await authenticate(TokenOf(http.Request), stop);
                Registration.RequireStreamAccess(user, session.Cache.Key.Namespace!);
            }
        }
        catch (ApiException error) when (session is not null || error.IsNotFound)
        {
            // Frameworks recognize this event, and forget their ID.
            if (session is null) http.Response.Headers[StreamIdHeader] = "none";
            await WriteAsync(EventStream.ErrorEvent(session is null ? MesosMaster.Removed : error.Message));
        }
        finally
        {
            if (session is not null) master.Disconnect(session);
        }

        // Some clients need each record in a chunk of its own.
        ValueTask WriteAsync(Event next) => http.Response.Body.WriteAsync(MesosCodec.Encode(next, mediaType), stop);
    }

    private Task AnnounceAsync(CancellationToken cancellationToken)
    {
        var lease = KindJson.ToDocument(new Lease { Spec = new() { HolderIdentity = Address } });
        return client.UpdateAsync(
            LeaderLease, null, JsonBytes.Of(lease), Registration.Write, cancellationToken);
    }

    private async Task RedirectAsync(HttpContext http)
    {
        var found = await client.ListAsync(Lease.Resource,
            new(LeaderLease.Namespace, FieldSelector: $"metadata.name={LeaderLease.Name}"), http.RequestAborted);
        if (found.Items is not [var lease] || lease.As<Lease>().Spec.HolderIdentity is not { } leader
            || leader == Address)
        {
            throw ApiErrors.ServiceUnavailable(
                "no leader serves this API; retry, and set --mesos-listen on all servers");
        }

        http.Response.StatusCode = StatusCodes.Status307TemporaryRedirect;
        http.Response.Headers.Location = $"//{leader}{http.Request.Path}";
    }
}
