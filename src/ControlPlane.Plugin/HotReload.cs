using System.Reflection.Metadata;
using ControlPlane.Api.Records;
using ControlPlane.Plugin;

[assembly: MetadataUpdateHandler(typeof(HotReload))]

namespace ControlPlane.Plugin;

/// <summary>Receives hot reload notifications from <c>dotnet watch</c>.</summary>
internal static class HotReload
{
    private static CancellationTokenSource _next = new();

    /// <summary>The number of hot reloads so far.</summary>
    public static int Count { get; private set; }

    /// <summary>A token that is canceled on the next hot reload.</summary>
    public static CancellationToken Next => Volatile.Read(ref _next).Token;

    /// <summary>Called by the runtime after each hot reload. It is found by name, so do not rename it.</summary>
    /// <param name="types">The changed types, or null if unknown.</param>
    public static void UpdateApplication(Type[]? types)
    {
        RecordCode.Changed();
        Count++;
        Interlocked.Exchange(ref _next, new()).Cancel();
    }
}
