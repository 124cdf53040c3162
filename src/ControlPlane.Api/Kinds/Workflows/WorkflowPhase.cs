namespace ControlPlane.Api.Kinds.Workflows;

/// <summary>The phases of a workflow run and of its steps. Only a step is ever skipped.</summary>
internal static class WorkflowPhase
{
    public const string Pending = "Pending";
    public const string Running = "Running";
    public const string Succeeded = "Succeeded";
    public const string Failed = "Failed";
    public const string Skipped = "Skipped";
}
