using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Views;

namespace ControlPlane.Agent.Runtimes.Processes;

/// <summary>
/// Runs probes and hooks against containers on this host. Network probes connect to the pod's address, or to loopback
/// if it uses the host's network, unless they specify a host. Commands run with the container's environment, working
/// directory and file system.
/// </summary>
internal sealed class ProcessProber(IContainerAccess access, TimeProvider time, IPodEventRecorder? events = null)
    : IProber
{
    // The output retained for the event message. The rest is read and discarded.
    private const int OutputSizeMaxBytes = 4096;

    private readonly StartupCheck _startup = new(time, events);

    public async Task<string?> ProbeOnceAsync(
        Pod pod, int container, int attempt, Probe probe, CancellationToken cancellationToken)
    {
        var seconds = Math.Max(1, probe.TimeoutSeconds ?? 1);
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(Saturating.TimerWait(Saturating.Seconds(seconds)));
        try
        {
            return await DescribeFailureAsync(probe switch
            {
                { HttpGet: { } http } => ProbeHttpAsync(pod, container, http, timeout.Token),
                { TcpSocket: { } tcp } => ProbeTcpAsync(pod, container, tcp, timeout.Token),
                { Grpc: { } grpc } => ProbeGrpcAsync(pod, grpc, timeout.Token),
                { Exec: { } exec } => RunCommandAsync(
                    pod, container, attempt, Expand(exec, pod.Spec.ContainerAt(container)), timeout.Token),
                _ => Task.FromResult<string?>(null),
            });
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return $"timed out after {seconds}s";
        }
        catch (ConfigurationMissingException tooLong)
        {
            return tooLong.Message;
        }
    }

    public Task<string?> RunHookAsync(
        Pod pod, int container, int attempt, LifecycleHandler hook, CancellationToken cancellationToken) =>
        DescribeFailureAsync(hook switch
        {
            { HttpGet: { } http } => CallHttpHookAsync(pod, container, http, cancellationToken),
            { Exec: { } exec } => RunCommandAsync(pod, container, attempt, exec.Command, cancellationToken),
            _ => Task.FromResult<string?>(null),
        });

    /// <summary>
    /// Expands variables in an exec probe. As in the kubelet, only literal <c>env</c> values count; <c>valueFrom</c>
    /// variables are empty.
    /// </summary>
    internal static List<string> Expand(ExecAction exec, Container container)
    {
        var literals = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (var variable in container.Env) literals[variable.Name] = variable.Value ?? "";
        return VariableExpansion.ExpandAll(exec.Command, literals);
    }

    private static async Task<string?> DescribeFailureAsync(Task<string?> action)
    {
        try
        {
            return await action;
        }
        catch (HttpRequestException failed) when (failed.HttpRequestError == HttpRequestError.SecureConnectionError)
        {
            return $"the TLS handshake failed: {failed.GetBaseException().Message}";
        }
        catch (Exception exception) when (exception is HttpRequestException or SocketException
            or SpawnException or IOException or FormatException or InvalidOperationException
            or UnauthorizedAccessException)
        {
            return exception.Message;
        }
    }

    private async Task<string?> ProbeHttpAsync(
        Pod pod, int container, HttpGetAction http, CancellationToken cancellationToken)
    {
        var host = HostOf(pod, http.Host);
        var port = PortOf(pod.Spec.ContainerAt(container), http.Port);
        if (http.IsStartupRequest)
        {
            var (status, body) = await HttpProbe.GetOnceAsync(http, host, port, cancellationToken);
            return _startup.Judge(pod, container, http, status, body);
        }

        var code = await HttpProbe.GetAsync(http, host, port, HttpProbe.ProbeUserAgent, cancellationToken);
        if (code is >= 300 and < 400)
        {
            events?.RecordEvent(pod, container, "Warning", "ProbeWarning", string.Create(CultureInfo.InvariantCulture,
                $"Probe terminated redirects: status {code} counts as success; probe a path that responds itself"));
        }

        return code is >= 200 and < 400
            ? null : string.Create(CultureInfo.InvariantCulture, $"HTTP probe failed with statuscode: {code}");
    }

    // As in the kubelet, any status code completes a hook, and a failed TLS handshake is retried with plain HTTP.
    private async Task<string?> CallHttpHookAsync(
        Pod pod, int container, HttpGetAction http, CancellationToken cancellationToken)
    {
        var host = HostOf(pod, http.Host);
        var port = PortOf(pod.Spec.ContainerAt(container), http.Port);
        try
        {
            await HttpProbe.GetAsync(http, host, port, HttpProbe.HookUserAgent, cancellationToken);
        }
        catch (HttpRequestException failed) when (failed.HttpRequestError == HttpRequestError.SecureConnectionError)
        {
            var headers = http.HttpHeaders.RemoveAll(
                header => header.Name.Equals("Authorization", StringComparison.OrdinalIgnoreCase));
            await HttpProbe.GetAsync(http with { Scheme = "HTTP", HttpHeaders = headers }, host, port,
                HttpProbe.HookUserAgent, cancellationToken);
        }

        return null;
    }

    // The gRPC health check request and response each have one field, after the compression flag and the length prefix.
    private async Task<string?> ProbeGrpcAsync(Pod pod, GrpcAction grpc, CancellationToken cancellationToken)
    {
        const byte serviceField = 0x0a, statusField = 0x08, serving = 1;
        using var message = new MemoryStream();
        message.WriteByte(serviceField);
        new BinaryWriter(message).Write(grpc.Service ?? "");
        var length = BitConverter.GetBytes(IPAddress.HostToNetworkOrder((int)message.Length));
        using var request = new HttpRequestMessage(
            HttpMethod.Post, $"http://{HostOf(pod, null)}:{grpc.Port}/grpc.health.v1.Health/Check");
        request.Version = HttpVersion.Version20;
        request.VersionPolicy = HttpVersionPolicy.RequestVersionExact;
        request.Headers.TryAddWithoutValidation("User-Agent", HttpProbe.ProbeUserAgent);
        request.Headers.TE.Add(new("trailers"));
        request.Content = new ByteArrayContent([0, .. length, .. message.ToArray()]);
        request.Content.Headers.ContentType = new("application/grpc");
        using var response = await HttpProbe.Client.SendAsync(request, cancellationToken);
        await response.Content.LoadIntoBufferAsync(OutputSizeMaxBytes, cancellationToken);
        return await response.Content.ReadAsByteArrayAsync(cancellationToken) is [0, _, _, _, _, statusField, serving]
            ? null : "the gRPC health check did not return SERVING";
    }

    private async Task<string?> ProbeTcpAsync(
        Pod pod, int container, TcpSocketAction tcp, CancellationToken cancellationToken)
    {
        using var client = new TcpClient();
        var port = PortOf(pod.Spec.ContainerAt(container), tcp.Port);
        await client.ConnectAsync(HostOf(pod, tcp.Host), port, cancellationToken);
        return null;
    }

    private async Task<string?> RunCommandAsync(
        Pod pod, int container, int attempt, IReadOnlyList<string> command, CancellationToken cancellationToken)
    {
        // Wait for the mounts. Otherwise the command would see the host's files instead of the volumes.
        while (access.IsMounting(pod, container, attempt))
        {
            await Task.Delay(TimeSpan.FromMilliseconds(10), time, cancellationToken);
        }

        using var session = access.Exec(pod, container, attempt, command, hasTerminal: false);
        await using var stopping = cancellationToken.Register(session.Kill);
        session.Stdin?.Dispose();
        var output = ReadAsync(session.Stdout);
        var errors = ReadAsync(session.Stderr!);
        var code = await session.Exited;
        cancellationToken.ThrowIfCancellationRequested();
        return code == 0 ? null : $"{await output} {await errors}".Trim();

        async Task<string> ReadAsync(DescriptorStream stream)
        {
            var kept = new byte[OutputSizeMaxBytes];
            var dropped = new byte[OutputSizeMaxBytes];
            var length = 0;
            while (true)
            {
                var isFull = length == kept.Length;
                var count = await stream.ReadAsync(isFull ? dropped : kept.AsMemory(length), cancellationToken);
                if (count == 0) return Encoding.UTF8.GetString(kept, 0, length).Trim();
                if (!isFull) length += count;
            }
        }
    }

    private string HostOf(Pod pod, string? host) =>
        !string.IsNullOrEmpty(host) ? host : access.AddressOf(pod).ToString();

    private static int PortOf(Container container, IntOrString port) =>
        port.Text is not { } name ? port.Number
            : container.Ports.FirstOrDefault(candidate => candidate.Name == name)?.Port
                ?? (int.TryParse(name, CultureInfo.InvariantCulture, out var number)
                    ? number : throw new FormatException($"container {container.Name} has no port named {name}"));
}
