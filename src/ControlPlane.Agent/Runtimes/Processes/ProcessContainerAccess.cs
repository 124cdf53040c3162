using System.Globalization;
using System.Net;
using System.Net.Sockets;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Logs;
using ControlPlane.Agent.Networking.Links;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Agent.Runtimes.Containers;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Runtimes.Processes;

/// <summary>Implements exec, attach and port forwarding for built-in containers and host processes.</summary>
internal sealed class ProcessContainerAccess(ProcessRuntime runtime, TimeProvider time) : IContainerAccess
{
    private const string NsenterPath = "/usr/bin/nsenter";

    // The log polling interval for attach, which bounds the echo latency of a keystroke.
    private static readonly TimeSpan EchoInterval = TimeSpan.FromMilliseconds(15);

    // How long a client whose input has ended still receives output, so that it sees the response to that input.
    private static readonly TimeSpan DetachDelay = TimeSpan.FromMilliseconds(500);

    public IPAddress AddressOf(Pod pod) => runtime.NetworkOf(pod)?.Address ?? IPAddress.Loopback;

    public bool IsMounting(Pod pod, int container, int attempt) => runtime.MainPidOf(pod, container, attempt) is null
        && runtime.ShimPidOf(pod, container, attempt) is { } shim && Shim.IsMounting(shim);

    public AttachedProcess Exec(
        Pod pod, int container, int attempt, IReadOnlyList<string> command, bool hasTerminal)
    {
        if (runtime.ShimPidOf(pod, container, attempt) is not { } parent)
        {
            throw new IOException("the container is not running");
        }

        var containerPid = runtime.MainPidOf(pod, container, attempt);
        var childEnds = new List<int>();
        var agentEnds = new List<DescriptorStream>();
        try
        {
            var terminal = "";
            if (hasTerminal)
            {
                var root = containerPid is null ? "/"
                    : string.Create(CultureInfo.InvariantCulture, $"/proc/{containerPid}/root");
                (var master, var program, terminal) = PseudoTerminal.Open(root);
                agentEnds.Add(new(master));
                childEnds.AddRange([program]);
            }
            else
            {
                for (var stream = 0; stream <= 2; stream++)
                {
                    var (reader, writer) = DescriptorStream.Pipe();
                    agentEnds.Add(new(stream == 0 ? writer : reader));
                    childEnds.Add(stream == 0 ? reader : writer);
                }
            }

            int[] streams = hasTerminal ? [childEnds[0], childEnds[0], childEnds[0]] : [.. childEnds];
            var stem = runtime.StemOf(pod, container, attempt);
            var (child, ended) = containerPid is { } inside
                ? ContainerExec.Start(inside, stem, RunCgroups.Of(stem),
                    command, ContainerSecurity.Of(pod, pod.Spec.ContainerAt(container)), streams, hasTerminal)
                : StartHostProcess(pod, container, attempt, parent, command, streams, hasTerminal ? terminal : null);
            void Kill() => _ = Native.Kill(containerPid is null ? -child : child, Native.SigKill);
            return hasTerminal ? new(agentEnds[0], agentEnds[0], null, true, ended, Kill)
                : new(agentEnds[0], agentEnds[1], agentEnds[2], false, ended, Kill);
        }
        catch
        {
            foreach (var stream in agentEnds) stream.Dispose();
            throw;
        }
        finally
        {
            foreach (var descriptor in childEnds) _ = Native.Close(descriptor);
        }
    }

    public AttachedProcess Attach(Pod pod, int container, int attempt, bool hasInput)
    {
        var specification = pod.Spec.ContainerAt(container);
        var shimPid = runtime.ShimPidOf(pod, container, attempt)
            ?? throw new IOException("the container is not running");
        if (hasInput && runtime.MainPidOf(pod, container, attempt) is null)
        {
            throw new IOException("this pod runs as a host process, which has no stdin; use kubectl exec -it, "
                + $"or annotate the pod with {RuntimeChoice.Annotation}: images");
        }

        var input = hasInput ? runtime.OpenInput(pod, container, attempt, shimPid) : null;
        var log = runtime.OpenLog(pod, specification.Name, attempt) ?? throw new IOException("the log is missing");
        var (reader, writer) = DescriptorStream.Pipe();
        var output = new DescriptorStream(reader);
        var client = output.Handle;
        Task? detaching = null;

        // With stdinOnce, replay the log from the start, so that the only client also sees the prompt.
        var ended = FollowLogAsync(log, specification.StdinOnce == true ? 0 : log.Length, new(writer),
            () => client.IsClosed || runtime.ShimPidOf(pod, container, attempt) is null,
            () => detaching is { IsCompleted: true });

        // A container that sees the end of the input is followed until it exits. Any other would never exit.
        var seesEnd = specification is { StdinOnce: true, Tty: not true };
        return new(input, output, null, specification.Tty == true, ended, output.Dispose)
        {
            Detach = hasInput && !seesEnd ? () => detaching ??= Task.Delay(DetachDelay, time) : null,
        };
    }

    public Task<Socket> ConnectAsync(Pod pod, int port, CancellationToken cancellationToken) =>
        PodNetwork.ConnectAsync(runtime.NetworkOf(pod), new(IPAddress.Loopback, port), cancellationToken);

    /// <summary>Follows a log from an offset and writes it to the output, then disposes both.</summary>
    /// <returns>Always 0. Clients read the container's exit code from the pod status.</returns>
    private async Task<int> FollowLogAsync(
        LogSource log, long offset, DescriptorStream output, Func<bool> isOver, Func<bool> isDetached)
    {
        using (log)
        using (output)
        {
            var buffer = new byte[SyscallScript.BufferBytes];
            long? end = null;
            while (true)
            {
                if (isDetached()) end ??= log.Length;
                if (offset >= end) return 0;
                var wasOver = isOver() || end is not null;
                offset = Math.Max(offset, log.Floor);
                var count = log.Read(offset, buffer);
                offset += count;
                if (count == 0 && wasOver) return 0;
                if (count == 0) await Task.Delay(EchoInterval, time);
                else if (!await output.WriteAsync(buffer.AsMemory(0, count), CancellationToken.None)) return 0;
            }
        }
    }

    /// <summary>
    /// Executes a command with the environment, working directory, mounts and user of a host-process container.
    /// </summary>
    /// <param name="parent">The PID of the container's shim.</param>
    private (int Child, Task<int> Ended) StartHostProcess(Pod pod, int container, int attempt, int parent,
        IReadOnlyList<string> command, ReadOnlySpan<int> streams, string? terminal)
    {
        var variables = ContainerExec.ReadEnvironment(parent);
        if (terminal is not null) variables.TryAdd("TERM", "xterm");
        var process = string.Create(CultureInfo.InvariantCulture, $"/proc/{parent}");
        var inside = Sandbox.IsPossible && File.Exists(NsenterPath) ? ChildOf(parent) : null;
        var seen = inside is null ? "" : $"/proc/{inside}/root";
        var directory = $"{(inside is null ? process : $"/proc/{inside}")}/cwd";
        if (command.Count == 0
            || Find(command[0], variables.GetValueOrDefault("PATH", ContainerEnvironment.DefaultPath), seen, directory)
                is not { } program)
        {
            throw new IOException($"exec: \"{command.FirstOrDefault()}\": executable file not found in $PATH");
        }

        List<string> argv = [program, .. command.Skip(1)];
        if (RunAs.Of(pod, pod.Spec.ContainerAt(container)) is { } user) argv.InsertRange(0, user.Prefix);
        if (inside is not null)
        {
            // Enter the mount namespace and working directory of the main process, which is the shim's child.
            argv.InsertRange(
                0, [NsenterPath, $"--mount=/proc/{inside}/ns/mnt", $"--wd=/proc/{inside}/cwd", "--"]);
        }

        // The command must not inherit the agent's OOM score.
        var main = ChildOf(parent);
        var cgroups = RunCgroups.Of(runtime.StemOf(pod, container, attempt))
            .JoinFiles(main is null ? [] : File.ReadAllLines($"/proc/{main}/cgroup"));
        if (cgroups.Count > 0 || OomScore.Of(Environment.ProcessId) < 0)
        {
            var score = main is null ? null : OomScore.Of(int.Parse(main, CultureInfo.InvariantCulture));
            argv.InsertRange(0, Shim.JoinPrefix(cgroups, score ?? 0));
        }

        var child = Spawner.Start(argv[0], argv, terminal is null ? streams : [], [.. variables],
            inside is null ? directory : "/", terminal);
        return (child, runtime.WaitForExec(pod, container, attempt, child));
    }

    /// <summary>Returns the path of an executable as the container sees it, or null.</summary>
    /// <param name="root">The container's root directory, as this process sees it.</param>
    private static string? Find(string program, string path, string root, string directory)
    {
        if (program.Contains('/'))
        {
            var place = program.StartsWith('/') ? root + program : $"{directory}/{program}";
            return File.Exists(place) || File.Exists(program) ? program : null;
        }

        return path.Split(':').Select(place => $"{place}/{program}")
            .FirstOrDefault(candidate => CommandLine.Find(root + candidate, "", "/") is not null);
    }

    /// <summary>Returns the PID of a process's first child, or null.</summary>
    private static string? ChildOf(int pid)
    {
        var path = string.Create(CultureInfo.InvariantCulture, $"/proc/{pid}/task/{pid}/children");
        return File.Exists(path) && File.ReadAllText(path).Split(' ')[0] is { Length: > 0 } child ? child : null;
    }
}
