namespace ControlPlane.Health.Surveys;

/// <summary>The checks of <c>controlplane doctor</c>.</summary>
internal enum DoctorCheck
{
    Kernel,
    Ports,
    Quorum,
    Nodes,
    Clock,
    Disks,
    Certificates,
    Versions,
    Network,
    Images,
    Backup,
    Settings,
    Replicas,
    Schedules,
}

/// <summary>A problem and its remedy.</summary>
/// <param name="IsError">False for a warning, which does not change the exit code.</param>
internal sealed record Finding(DoctorCheck Check, bool IsError, string Problem, string Remedy);
