using System.Net;
using System.Net.Sockets;
using ControlPlane.Agent.Networking.Links;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Runtimes.Cri;

/// <summary>Implements exec, attach and port forwarding for containerd containers.</summary>
/// <param name="idOf">Returns the container ID of a live run by pod, container and attempt, or null.</param>
internal sealed class CriContainerAccess(CriClient cri, CriSandboxes sandboxes, Func<Pod, int, int, string?> idOf)
    : IContainerAccess
{
    public IPAddress AddressOf(Pod pod) => sandboxes.NetworkOf(pod)?.Address ?? IPAddress.Loopback;

    public bool IsMounting(Pod pod, int container, int attempt) => false;

    public AttachedProcess Exec(Pod pod, int container, int attempt, IReadOnlyList<string> command, bool hasTerminal)
    {
        var exec = new ExecInRun { Id = Require(pod, container, attempt), Command = { command } };
        exec.Tty = hasTerminal;
        exec.Stdin = true;
        exec.Stdout = true;
        exec.Stderr = !hasTerminal;
        return CriSession.Open(stop => cri.CallAsync(cri.Runtime.ExecAsync, exec, stop), hasInput: true, hasTerminal);
    }

    public AttachedProcess Attach(Pod pod, int container, int attempt, bool hasInput)
    {
        var hasTerminal = pod.Spec.ContainerAt(container).Tty == true;
        var attach = new AttachToRun { Id = Require(pod, container, attempt) };
        attach.Tty = hasTerminal;
        attach.Stdin = hasInput;
        attach.Stdout = true;
        attach.Stderr = !hasTerminal;
        return CriSession.Open(stop => cri.CallAsync(cri.Runtime.AttachAsync, attach, stop), hasInput, hasTerminal);
    }

    public async Task<Socket> ConnectAsync(Pod pod, int port, CancellationToken cancellationToken)
    {
        var network = sandboxes.NetworkOf(pod);
        if (network is null && pod.Spec.HostNetwork != true) throw new IOException("the pod is not running");
        try
        {
            return await PodNetwork.ConnectAsync(network, new(IPAddress.Loopback, port), cancellationToken);
        }
        catch (Exception failure) when (network is not null && failure is SocketException or IOException)
        {
            // A sandboxed runtime with its own kernel has a separate loopback, so try the pod's IP address.
            return await PodNetwork.ConnectAsync(null, new(network.Address, port), cancellationToken);
        }
    }

    private string Require(Pod pod, int container, int attempt) =>
        idOf(pod, container, attempt) ?? throw new IOException("the container is not running");
}
