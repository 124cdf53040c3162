using System.Runtime.CompilerServices;

namespace ControlPlane.Api.Views;

/// <summary>The slots of every <see cref="SharedParts{T}"/>, which keep the parts of deleted objects too.</summary>
internal static class SharedPartCaches
{
    private static readonly ConditionalWeakTable<Array, object?> All = [];

    public static TEntry?[] Create<TEntry>(int slotCount) where TEntry : class
    {
        var slots = new TEntry?[slotCount];
        All.Add(slots, null);
        return slots;
    }

    /// <summary>Empties them. Later views share nothing with earlier ones, which would cost a server memory.</summary>
    public static void Clear()
    {
        foreach (var (slots, _) in All) Array.Clear(slots);
    }
}
