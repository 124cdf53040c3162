using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Transfers;

/// <summary>The processes that may write to one volume.</summary>
internal interface IVolumeWriters
{
    /// <summary>Runs the action during a pause, which ends at its time limit even if the action has not.</summary>
    /// <param name="action">Is not run if a recent pause was too short.</param>
    /// <returns>Why the writers were not stopped throughout, as a clause, or null.</returns>
    string? Pause(Action<ProcessPause> action);
}
