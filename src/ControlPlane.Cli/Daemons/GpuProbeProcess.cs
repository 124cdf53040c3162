using ControlPlane.Agent.Devices;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Daemons;

/// <summary>The process of <see cref="GpuProbe"/>. It starts often, so it does not build the command tree.</summary>
internal static class GpuProbeProcess
{
    public const string Argument = GpuProbe.Argument;

    public static int Run(Terminal terminal)
    {
        terminal.Out.WriteJsonLine(GpuProbe.ReadAsJson(TimeProvider.System));
        return ExitCode.Success;
    }
}
