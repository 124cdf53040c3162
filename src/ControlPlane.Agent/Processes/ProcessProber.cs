using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Probes;
using ControlPlane.Agent.Runtimes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Views;
using ControlPlane.Client.Http;

namespace ControlPlane.Agent.Processes;

/// <summary>Probes processes of this machine. HTTP and TCP go to the pod's own address, or to loopback when it shares
/// the machine's network, unless the probe names a host; a command runs
/// with the container's environment and directory, and sees the files that the container sees.</summary>
internal sealed class ProcessProber(IContainerEntry entry, TimeProvider time) : IProber
{
    // Its words are for an event; the rest is read and dropped.
    private const int OutputSizeMaxBytes = 4096;

    private static readonly HttpClient Http = new(new SocketsHttpHandler
    {
        // As Kubernetes: a probe asks whether something answers, not who.
        SslOptions = ClientTls.AcceptingAnyServer(),
        AllowAutoRedirect = false,
        UseProxy = false,
        UseCookies = false,
    });

    public async Task<string?> AskAsync(
        Pod pod, int container, int attempt, Probe probe, CancellationToken cancellationToken)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(Saturating.TimerWait(Saturating.Seconds(Math.Max(1, probe.TimeoutSeconds ?? 1))));
        try
        {
            return probe switch
            {
                { HttpGet: { } http } => await AskHttpAsync(pod, container, http, timeout.Token),
                { TcpSocket: { } tcp } => await AskTcpAsync(pod, container, tcp, timeout.Token),
                { Grpc: { } grpc } => await AskGrpcAsync(pod, grpc, timeout.Token),
                { Exec: { } exec } => await AskCommandAsync(pod, container, attempt, exec, timeout.Token),
                _ => null,
            };
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return "no answer in time";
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

    private async Task<string?> AskHttpAsync(
        Pod pod, int container, HttpGetAction http, CancellationToken cancellationToken)
    {
        var scheme = (http.Scheme ?? "HTTP").ToLowerInvariant();
        var path = http.Path is { } given && given.StartsWith('/') ? given : $"/{http.Path}";
        var port = PortOf(pod.Spec.ContainerAt(container), http.Port).ToString(CultureInfo.InvariantCulture);
        var address = new Uri($"{scheme}://{HostOf(pod, http.Host)}:{port}{path}");
        using var request = new HttpRequestMessage(HttpMethod.Get, address);
        foreach (var header in http.HttpHeaders) request.Headers.TryAddWithoutValidation(header.Name, header.Value);
        using var response = await Http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellationToken);
        var code = (int)response.StatusCode;
        return code is >= 200 and < 400
            ? null : string.Create(CultureInfo.InvariantCulture, $"HTTP probe failed with statuscode: {code}");
    }

    // Both messages of gRPC's health check have one field, behind a flag and the length.
    private async Task<string?> AskGrpcAsync(Pod pod, GrpcAction grpc, CancellationToken cancellationToken)
    {
        const byte serviceField = 0x0a, statusField = 0x08, serving = 1;
        using var message = new MemoryStream();
        message.WriteByte(serviceField);
        new BinaryWriter(message).Write(grpc.Service ?? "");
        var length = BitConverter.GetBytes(IPAddress.HostToNetworkOrder((int)message.Length));
        using var request = new HttpRequestMessage(
            HttpMethod.Post, $"http://{HostOf(pod, null)}:{grpc.Port}/grpc.health.v1.Health/Check");
        (request.Version, request.VersionPolicy) = (HttpVersion.Version20, HttpVersionPolicy.RequestVersionExact);
        request.Headers.TE.Add(new("trailers"));
        request.Content = new ByteArrayContent([0, .. length, .. message.ToArray()]);
        request.Content.Headers.ContentType = new("application/grpc");
        using var response = await Http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellationToken);
        await response.Content.LoadIntoBufferAsync(OutputSizeMaxBytes, cancellationToken);
        return await response.Content.ReadAsByteArrayAsync(cancellationToken) is [0, _, _, _, _, statusField, serving]
            ? null : "the gRPC health check did not answer SERVING";
    }

    private async Task<string?> AskTcpAsync(
        Pod pod, int container, TcpSocketAction tcp, CancellationToken cancellationToken)
    {
        using var client = new TcpClient();
        var port = PortOf(pod.Spec.ContainerAt(container), tcp.Port);
        await client.ConnectAsync(HostOf(pod, tcp.Host), port, cancellationToken);
        return null;
    }

    private async Task<string?> AskCommandAsync(
        Pod pod, int container, int attempt, ExecAction exec, CancellationToken cancellationToken)
    {
        // A command that came too early would see the machine's files in the place of the volumes.
        while (entry.IsMounting(pod, container, attempt))
        {
            await Task.Delay(TimeSpan.FromMilliseconds(10), time, cancellationToken);
        }

        using var program = entry.Start(pod, container, attempt, exec.Command, hasTerminal: false);
        await using var stopping = cancellationToken.Register(program.Kill);
        program.Input?.Dispose();
        var output = ReadAsync(program.Output);
        var errors = ReadAsync(program.Errors!);
        var code = await program.Ended;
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
        !string.IsNullOrEmpty(host) ? host : entry.AddressOf(pod).ToString();

    private static int PortOf(Container container, IntOrString port) =>
        port.Text is not { } name ? port.Number
            : container.Ports.FirstOrDefault(candidate => candidate.Name == name)?.Port
                ?? (int.TryParse(name, CultureInfo.InvariantCulture, out var number)
                    ? number : throw new FormatException($"container {container.Name} has no port named {name}"));
}
