namespace ControlPlane.Client.Configuration;

/// <summary>How a user's client runs a kubeconfig's exec plug-in.</summary>
/// <param name="HasTerminal">Whether the plug-in may read standard input.</param>
/// <param name="Stop">Kills a running plug-in.</param>
internal sealed record ExecOptions(bool HasTerminal, CancellationToken Stop = default)
{
    public TimeProvider Time { get; init; } = TimeProvider.System;
}
