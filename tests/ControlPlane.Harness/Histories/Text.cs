namespace ControlPlane.Harness.Histories;

/// <summary>Formats values for messages.</summary>
internal static class Text
{
    public static string Of(string? value) => value is null ? "nothing" : $"\"{value}\"";
}
