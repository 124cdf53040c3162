namespace ControlPlane.Health.Objects;

internal static class Plural
{
    /// <summary>Returns a count with its regular noun, such as <c>1 pod</c> or <c>1,200 pods</c>.</summary>
    public static string Of(int count, string noun) => count == 1 ? $"1 {noun}" : $"{count:N0} {noun}s";
}
