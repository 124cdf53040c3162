using System.Net;
using System.Net.Sockets;
using ControlPlane.Agent.Linux;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Wire;

namespace ControlPlane.Agent.Runtimes;

/// <summary>Ways into running containers.</summary>
internal interface IContainerEntry
{
    /// <summary>The address at which this machine reaches a pod's ports.</summary>
    IPAddress AddressOf(Pod pod);

    /// <summary>Whether a container counts as running, but does not have its volumes yet.</summary>
    bool IsMounting(Pod pod, int container, int attempt);

    /// <summary>Starts one more program in a container, with its variables, files and user.</summary>
    /// <exception cref="IOException">The container has ended.</exception>
    JoinedProgram Start(Pod pod, int container, int attempt, IReadOnlyList<string> command, bool hasTerminal);

    /// <summary>Connects to the container's own program, which goes on when the client leaves.</summary>
    /// <exception cref="IOException">The container has ended, or has no input to connect to.</exception>
    JoinedProgram Attach(Pod pod, int container, int attempt, bool hasInput);

    /// <summary>Connects to a port of a pod, as its own programs do.</summary>
    /// <exception cref="SocketException">Nothing listens there.</exception>
    /// <exception cref="IOException">The pod has ended.</exception>
    Task<Socket> ConnectAsync(Pod pod, int port, CancellationToken cancellationToken);
}

/// <summary>A program that was started in a running container.</summary>
/// <param name="Input">With a terminal this is the person's side of it, as is <paramref name="Output"/>. Null:
/// the program reads nothing.</param>
/// <param name="Errors">Null: it goes to the terminal.</param>
/// <param name="Ended">The exit code (128 + signal for a signal), or an <see cref="IOException"/> when the program
/// could not be started.</param>
/// <param name="Kill">Ends the program.</param>
internal sealed record JoinedProgram(DescriptorStream? Input, DescriptorStream Output, DescriptorStream? Errors,
    bool HasTerminal, Task<int> Ended, Action Kill) : IDisposable
{
    /// <summary>Changes the size of its terminal.</summary>
    public Action<TerminalSize> Resize { get; init; } = size => PseudoTerminal.Resize(Input!, size.Width, size.Height);

    /// <summary>Ends what carries its streams. Null: they lead to the program itself.</summary>
    public Action? Leave { get; init; }

    /// <summary>Ends the streams. With a terminal its programs are told that the person has left.</summary>
    public void Dispose()
    {
        Input?.Dispose();
        Output.Dispose();
        Errors?.Dispose();
        Leave?.Invoke();
    }
}
