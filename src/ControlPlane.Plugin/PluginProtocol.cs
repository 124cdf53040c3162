namespace ControlPlane.Plugin;

/// <summary>The protocol between a server and the plug-ins that it hosts.</summary>
public static class PluginProtocol
{
    /// <summary>The environment variable that is set when a server hosts the plug-in.</summary>
    public const string HostVariable = "CONTROLPLANE_PLUGIN_HOST";

    /// <summary>
    /// The prefix of a metrics line on standard output. The rest of the line is JSON with <c>objects</c>, <c>errors</c>
    /// and <c>lastError</c>.
    /// </summary>
    public const string StateMark = "\u0001plugin-state ";
}
