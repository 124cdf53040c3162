namespace ControlPlane.Api.Records;

/// <summary>
/// Tracks hot reloads. Under <c>dotnet watch</c> a record can gain a field, which invalidates its JSON metadata.
/// </summary>
public static class RecordCode
{
    internal static int ReloadCount { get; private set; }

    /// <summary>Invalidates the cached JSON metadata of all records. Call this after a hot reload.</summary>
    public static void Changed() => ReloadCount++;
}
