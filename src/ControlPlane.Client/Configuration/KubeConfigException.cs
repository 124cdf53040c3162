namespace ControlPlane.Client.Configuration;

/// <summary>
/// The kubeconfig is missing, invalid or incomplete. The message names the file, the problem and the fix.
/// </summary>
public sealed class KubeConfigException(string message, Exception? inner = null) : Exception(message, inner);
