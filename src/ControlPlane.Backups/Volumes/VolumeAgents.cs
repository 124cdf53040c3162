using System.Net.WebSockets;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Hosting;

namespace ControlPlane.Backups.Volumes;

/// <summary>One operation's requests to agents. Those about a volume return the digest of its directory.</summary>
internal sealed class VolumeAgents(ApiServerHost api, VolumeOperation operation)
{
    private const int HookOutputMax = 500;

    // Agents need some time to reconnect to a server that has restarted.
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(45), HookTimeout = TimeSpan.FromHours(1);

    private CancellationToken Stop => operation.Stop;

    /// <summary>Fails unless the volume's agent is connected and can copy volumes.</summary>
    public Task ProbeAsync(PersistentVolume volume) =>
        RunAsync(volume, TransferSocket.Probe, channel => channel.ReceiveResultAsync(Stream.Null, _ => { }, Stop));

    public Task<long?> ReadFreeBytesAsync(string node) => api.ReadVolumesFreeBytesAsync(node, Stop);

    public Task<string> DigestAsync(PersistentVolume volume) =>
        RunAsync(volume, TransferSocket.Digest, channel => channel.ReceiveResultAsync(Stream.Null, Verifying, Stop));

    public Task<string> ExportAsync(PersistentVolume volume, Stream archive, string? subPath = null) => RunAsync(
        volume, TransferSocket.Export,
        channel => channel.ReceiveResultAsync(archive, report => operation.Progress = report, Stop), subPath);

    public Task<string> ExportMomentAsync(PersistentVolume volume, Stream archive) => RunAsync(
        volume, TransferSocket.ExportMoment,
        channel => channel.ReceiveResultAsync(archive, report => operation.Progress = report, Stop));

    public Task<string> ExportAsync(KeptCopy copy, Stream archive) => RunAsync(
        copy.Node, copy.Volume.Id, KeptVolume.Export,
        channel => channel.ReceiveResultAsync(archive, report => operation.Progress = report, Stop));

    /// <summary>Also returns <see cref="TransferReport.Loss"/>.</summary>
    public async Task<(string Digest, string? Loss)> ImportAsync(PersistentVolume volume, Stream archive)
    {
        string? loss = null;
        var digest = await RunAsync(volume, TransferSocket.Import, async channel =>
        {
            using var ending = CancellationTokenSource.CreateLinkedTokenSource(Stop);
            var result = channel.ReceiveResultAsync(Stream.Null, OnReport, ending.Token);

            // The agent can fail while the archive is still being sent, so the first error of either ends both.
            Task[] both = [result, channel.SendArchiveAsync(archive, ending.Token)];
            try
            {
                await await Task.WhenAny(both);
                return await result;
            }
            finally
            {
                await ending.CancelAsync();
                await Task.WhenAll(both).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        });
        return (digest, loss);

        void OnReport(TransferReport report)
        {
            loss = report.Loss;
            Verifying(report);
        }
    }

    /// <summary>Runs a script in a container, and fails with the end of its output unless it succeeds.</summary>
    public Task<string> RunHookAsync(Pod pod, string container, string script) =>
        ExecAsync(pod, container, ["sh", "-ec", script], isHook: true);

    /// <summary>Returns the end of the command's output. Only a hook waits for the container's other hooks.</summary>
    public async Task<string> ExecAsync(Pod pod, string container, string[] command, bool isHook = false)
    {
        var request = new SessionRequest
        {
            Namespace = operation.Namespace,
            Pod = pod.Metadata.Name,
            PodUid = pod.Metadata.Uid,
            Container = container,
            Command = [.. command],
            VolumeOperation = isHook ? TransferSocket.Hook : null,
        };
        var output = "";
        var error = (string?)"its agent disconnected";
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(Stop);
        timeout.CancelAfter(HookTimeout);
        try
        {
            await Poll.UntilAsync(
                TryAsync, TimeSpan.FromSeconds(1), Timeout.InfiniteTimeSpan, operation.Time, timeout.Token);
        }
        catch (Exception failure)
            when (failure is ApiException or OperationCanceledException && !Stop.IsCancellationRequested)
        {
            error = timeout.IsCancellationRequested ? "it took more than an hour" : failure.Message;
        }

        if (error is null) return output;
        throw new VolumeCopyException(
            $"the hook in pod {request.Pod} failed: {error}: {output}".TrimEnd(':', ' ', '\n'));

        async Task<bool> TryAsync()
        {
            try
            {
                await ConnectAsync(pod.Spec.NodeName!, request, ReceiveAsync);
                return true;
            }
            catch (ApiException busy) when (busy.Status.Code == 409)
            {
                operation.Step = output = $"waiting for an earlier hook in pod {request.Pod}; if it hangs, kill it";
                return false;
            }
        }

        async Task ReceiveAsync(WebSocket socket)
        {
            operation.Step = $"running the hook in pod {request.Pod}";
            output = "";
            var messages = new MessageSocket(socket, 1 << 20);
            while (await messages.ReceiveAsync(timeout.Token) is (_, { Length: > 0 } bytes))
            {
                var text = Encoding.UTF8.GetString(bytes.Span[1..]);
                if (bytes.Span[0] == PodSession.Status) error = JsonNode.Parse(text).TextOrNull("message");
                else output = string.Concat((output + text).TakeLast(HookOutputMax));
            }
        }
    }

    private void Verifying(TransferReport report)
    {
        if (report.DoneBytes == 0) return;
        operation.Step = "verifying";
        operation.Progress = operation.Progress with { DoneBytes = report.DoneBytes };
    }

    private Task<string> RunAsync(
        PersistentVolume volume, string what, Func<TransferSocket, Task<string>> use, string? subPath = null) =>
        RunAsync(volume.LocalNode!, volume.Metadata.Name, what, use, subPath);

    private async Task<string> RunAsync(
        string node, string volume, string what, Func<TransferSocket, Task<string>> use, string? subPath = null)
    {
        var request = new SessionRequest
        {
            Namespace = "",
            Pod = "",
            PodUid = "",
            Volume = volume,
            VolumeOperation = what,
            VolumeSubPath = subPath,
        };
        try
        {
            var digest = "";
            await ConnectAsync(node, request, async socket => digest = await use(new(socket)));
            return digest;
        }
        catch (TransferException failure)
        {
            // It is about the team's own volume, so unlike the storage's errors it is not withheld.
            throw new VolumeCopyException(failure.Message);
        }
    }

    private async Task ConnectAsync(string node, SessionRequest request, Func<WebSocket, Task> use)
    {
        if (await Poll.UntilAsync(TryAsync, TimeSpan.FromSeconds(1), ConnectTimeout, operation.Time, Stop)) return;
        throw new VolumeCopyException($"the agent of node {node} is not connected; start it, and try again");

        async Task<bool> TryAsync()
        {
            Task? session = null;
            try
            {
                await api.RunSessionAsync(node, request, socket => session = use(socket), Stop);
                return true;
            }
            catch (ApiException rejection) when (rejection.Status.Code == 503 && session is null)
            {
                // Retried only before the session has started, because the archive's stream cannot be rewound.
                return false;
            }
            catch (WebSocketException)
            {
                throw new VolumeCopyException($"the agent of node {node} disconnected; start it, and try again")
                {
                    DisconnectedNode = node,
                };
            }
        }
    }
}
