using System.Runtime.InteropServices;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Volumes;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Runtimes.Processes;

/// <summary>Runs the pod of the built-in ingress from the agent's own binary, without privileges (ADR 100).</summary>
internal static class IngressProxyLaunch
{
    // Not "nobody", since any process of the same user could read the TLS keys from the proxy's memory.
    private const int User = 65443;

    private static bool IsRoot => Native.EffectiveUserId() == 0 && !UserNamespace.IsRootless;

    /// <summary>Returns the container to start, and adjusts its environment and mounts in place.</summary>
    public static Container Prepare(Container container, Dictionary<string, string> environment, List<BindMount> mounts)
    {
        // The original may be in a directory that the sandbox hides or that the user cannot enter.
        string Expose(string path, string name)
        {
            if (!Sandbox.IsPossible) return path;
            mounts.Add(new(Path.TrimEndingDirectorySeparator(path), $"/tmp/{name}", IsReadOnly: IsRoot));
            return $"/tmp/{name}";
        }

        var token = mounts.Find(mount => mount.Target == TokenVolumes.MountPath)
            ?? throw new CannotRunException("the ingress proxy needs a token; set automountServiceAccountToken: true");
        mounts.Remove(token);
        string[] binary = File.Exists(Path.Combine(AppContext.BaseDirectory, "controlplane.dll"))
            ? [
                Path.Combine(Expose(Path.GetFullPath("../../..", RuntimeEnvironment.GetRuntimeDirectory()), "dotnet"),
                    "dotnet"),
                Path.Combine(Expose(AppContext.BaseDirectory, "app"), "controlplane.dll"),
            ]
            : [Expose(Environment.ProcessPath!, "controlplane")];

        // The agent looks the first word up on the host, where the exposed paths do not exist.
        string[] dropRoot = !IsRoot ? ["env"] :
        [
            "setpriv", $"--reuid={User}", $"--regid={User}", "--clear-groups", "--no-new-privs",
            "--inh-caps=-all,+net_bind_service", "--ambient-caps=+net_bind_service", "--",
        ];
        if (Sandbox.IsPossible) environment.TryAdd("HOME", "/tmp");
        environment.TryAdd("DOTNET_EnableDiagnostics", "0");

        // Unlike a server, the proxy repeats one short path that never blocks.
        environment.TryAdd("DOTNET_TieredPGO", "1");
        environment.TryAdd("DOTNET_SYSTEM_NET_SOCKETS_INLINE_COMPLETIONS", "1");
        return container with
        {
            Command = [.. dropRoot, .. binary, .. container.Command.Skip(1)],
            WorkingDir = Expose(token.Source, "serviceaccount"),
        };
    }
}
