using System.Diagnostics;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Client.Http;

namespace ControlPlane.Plugin;

/// <summary>
/// Keeps a stream open to every server, receives admission reviews on it and posts the responses (ADR 96). Does
/// nothing if the plug-in has no defaulter or validator.
/// </summary>
internal sealed class AdmissionClient : IAsyncDisposable
{
    internal const string Route = "/controlplane/v1/plugin-reviews";

    // Shorter than the time for which a server holds a write while it waits for the plug-in.
    private static readonly TimeSpan ReconnectDelay = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan DiscoveryInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan UnregisterTimeout = TimeSpan.FromSeconds(2);

    // The write has failed long before. Only a restart reclaims the thread.
    private static readonly TimeSpan HangTimeout = TimeSpan.FromSeconds(10);

    // Objects may be nested as deeply as the server allows.
    private static readonly JsonDocumentOptions ReviewOptions = new() { MaxDepth = 1000 };

    private readonly Assembly _assembly;
    private readonly ApiConnection _connection;
    private readonly HttpResourceClient _client;
    private readonly TextWriter _output;
    private readonly string _name;
    private readonly CancellationTokenSource _stop = new();
    private readonly TaskCompletionSource _connected = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Task _running;
    private volatile AdmissionHandlers _handlers;
    private bool _isRegistered;

    /// <exception cref="ArgumentException">A defaulter or validator is invalid.</exception>
    public AdmissionClient(Assembly assembly, ApiConnection connection, TextWriter output)
    {
        _assembly = assembly;
        _connection = connection;
        _client = new(connection);
        _output = output;
        _handlers = AdmissionHandlers.Of(assembly);
        _name = Environment.GetEnvironmentVariable(PluginProtocol.HostVariable) is { Length: > 0 } hosted ? hosted
            : PluginRunner.NameOf(assembly) + PluginProtocol.DevelopmentSuffix;
        _running = Task.Run(() => RunAsync(_stop.Token));
    }

    private bool IsHosted => !_name.EndsWith(PluginProtocol.DevelopmentSuffix, StringComparison.Ordinal);

    private string StreamPath => $"{Route}?plugin={_name}";

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running;
        _stop.Dispose();
        if (!_isRegistered) return;
        using var timeout = new CancellationTokenSource(UnregisterTimeout);
        try
        {
            await PluginProtocol.RegisterAdmissionAsync(_client, _name, [], timeout.Token);
        }
        catch (Exception error) when (error is ApiException or ServerUnreachableException or OperationCanceledException)
        {
            _output.WriteLine($"the webhook configurations plugin.{_name} remain, without effect: {error.Message}");
        }
    }

    private async Task RunAsync(CancellationToken cancellationToken)
    {
        Task? streams = null;
        while (!cancellationToken.IsCancellationRequested)
        {
            using var untilReload = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, HotReload.Next);
            try
            {
                var handlers = _handlers = AdmissionHandlers.Of(_assembly);
                if (!handlers.IsEmpty || _isRegistered)
                {
                    // A hosted plug-in is registered by its server.
                    if (!IsHosted) (await OpenAsync(_connection, untilReload.Token)).Dispose();
                    streams ??= ServeAllAsync(cancellationToken);
                    await _connected.Task.WaitAsync(untilReload.Token);
                    if (!IsHosted) await RegisterAsync(untilReload.Token);
                    var kinds = string.Join(", ", handlers.Reviewed.Select(resource => resource.Kind.Kind));
                    if (!handlers.IsEmpty) _output.WriteLine($"admission is active for {kinds}");
                }
            }
            catch (Exception error) when (error
                is ServerUnreachableException or OperationCanceledException or ApiException { Status.Code: 429 or 503 })
            {
                await PauseAsync(ReconnectDelay, untilReload.Token);
                continue;
            }
            catch (Exception error) when (error is ApiException or ArgumentException)
            {
                var cause = error is ApiException { Status.Code: 404 }
                    ? "this server does not call plug-ins (Kubernetes does not)"
                    : error.Message;
                _output.WriteLine($"admission is not active: {cause}; Default and Validate are not called");
            }

            await PauseAsync(Timeout.InfiniteTimeSpan, untilReload.Token);
        }

        await (streams ?? Task.CompletedTask);
    }

    private Task RegisterAsync(CancellationToken cancellationToken)
    {
        _isRegistered = true;
        return PluginProtocol.RegisterAdmissionAsync(
            _client, _name, DeclarationWriter.Of(_assembly), cancellationToken);
    }

    private Task<HttpResponseMessage> OpenAsync(ApiConnection server, CancellationToken cancellationToken) =>
        server.SendAsync(HttpMethod.Get, StreamPath, cancellationToken: cancellationToken);

    private async Task ServeAllAsync(CancellationToken cancellationToken)
    {
        var streams = new Dictionary<Uri, (Task Serving, CancellationTokenSource Stop)>();
        var configured = _connection.Config.Servers;
        await ConnectToAsync([.. configured]);
        while (!cancellationToken.IsCancellationRequested)
        {
            if (await DiscoverAsync(cancellationToken) is { } found) await ConnectToAsync([.. configured, .. found]);
            await PauseAsync(DiscoveryInterval, cancellationToken);
        }

        await ConnectToAsync([]);

        async Task ConnectToAsync(HashSet<Uri> servers)
        {
            foreach (var server in servers.Where(server => !streams.ContainsKey(server)))
            {
                var stop = new CancellationTokenSource();
                streams[server] = (ServeAsync(server, stop.Token), stop);
            }

            foreach (var (server, (serving, stop)) in streams.Where(pair => !servers.Contains(pair.Key)).ToList())
            {
                streams.Remove(server);
                await stop.CancelAsync();
                await serving;
                stop.Dispose();
            }
        }
    }

    /// <returns>The addresses that the servers advertise, or null if they cannot be read now.</returns>
    private async Task<IEnumerable<Uri>?> DiscoverAsync(CancellationToken cancellationToken)
    {
        try
        {
            var found = await _client.GetAsync(new(Endpoints.Resource, "default", "kubernetes"), cancellationToken);
            return from subset in found.As<Endpoints>().Subsets
                   from address in subset.Addresses.Concat(subset.NotReadyAddresses)
                   from port in subset.Ports
                   select new UriBuilder(_connection.CurrentServer.Scheme, address.Ip, port.Port).Uri;
        }
        catch (Exception error) when (error is ApiException or ServerUnreachableException or OperationCanceledException)
        {
            return null;
        }
    }

    private async Task ServeAsync(Uri address, CancellationToken cancellationToken)
    {
        using var server = new ApiConnection(_connection.Config with { Servers = [address], Source = "" });
        var reviews = new List<Task>();
        var failures = 0;
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                using var response = await OpenAsync(server, cancellationToken);
                using var lines = new StreamReader(await response.Content.ReadAsStreamAsync(cancellationToken));
                failures = 0;
                _connected.TrySetResult();
                while (await lines.ReadLineAsync(cancellationToken) is { } line)
                {
                    reviews.RemoveAll(review => review.IsCompleted);
                    reviews.Add(RespondAsync(server, line, cancellationToken));
                }
            }
            catch (Exception error)
            {
                // A single failure is routine: the server ends the stream when the token expires.
                if (++failures == 3 && !cancellationToken.IsCancellationRequested)
                {
                    _output.WriteLine($"admission is not connected to {address.Authority}, retrying: {error.Message}");
                }
            }

            await PauseAsync(ReconnectDelay, cancellationToken);
        }

        await Task.WhenAll(reviews);
    }

    private async Task RespondAsync(ApiConnection server, string line, CancellationToken cancellationToken)
    {
        try
        {
            var call = JsonNode.Parse(line, null, ReviewOptions);
            var id = call.Text("id");
            var isMutating = call.Text("path") == "/mutate";
            var response = await Task.Run(() => _handlers.Review(call.At("review"), isMutating, _output))
                .WaitAsync(HangTimeout, cancellationToken);
            await server.FetchAsync(HttpMethod.Post, $"{StreamPath}&id={id}",
                JsonBytes.Of(response), cancellationToken: cancellationToken);
        }
        catch (TimeoutException)
        {
            _output.WriteLine($"Default or Validate has not returned in {HangTimeout.TotalSeconds} s");
            if (IsHosted) Process.GetCurrentProcess().Kill();
        }
        catch (Exception error)
        {
            if (!cancellationToken.IsCancellationRequested)
            {
                _output.WriteLine($"cannot respond to an admission review: {error.Message}");
            }
        }
    }

    // Completes normally when canceled.
    private static Task PauseAsync(TimeSpan delay, CancellationToken cancellationToken) =>
        Task.Delay(delay, cancellationToken).ContinueWith(static _ => { }, TaskScheduler.Default);
}
