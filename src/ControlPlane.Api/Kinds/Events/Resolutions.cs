namespace ControlPlane.Api.Kinds.Events;

/// <summary>The Normal event with which a controller withdraws a warning, so that health rules see its end.</summary>
internal static class Resolutions
{
    public const string Reason = "Resolved";

    public static string MessageFor(string? warning) => $"no longer applies: {warning}";
}
