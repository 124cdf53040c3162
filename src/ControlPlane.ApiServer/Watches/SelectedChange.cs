using ControlPlane.Api.Selectors;
using ControlPlane.ApiServer.Formats;
using ControlPlane.ApiServer.Storage;

namespace ControlPlane.ApiServer.Watches;

/// <summary>A change as seen by one watcher.</summary>
/// <param name="UsesPrevious">
/// True if the event carries the previous state, because the object was deleted or no longer matches.
/// </param>
/// <param name="Other">The watcher's resource if it differs from the storage version; otherwise null.</param>
internal readonly record struct SelectedChange(
    WatchEventType Type, ObjectChange Change, bool UsesPrevious, ResourceDescriptor? Other = null)
{
    /// <summary>The object as a conversion webhook returned it, or null.</summary>
    public ResourceObject? Converted { get; init; }

    public ResourceObject Object
    {
        get
        {
            if (Converted is not null) return Converted;
            var stored = UsesPrevious ? Change.Previous : Change.Current;
            return Other is null ? stored : VersionConversion.Convert(stored, Other);
        }
    }

    public EncodingCache Encodings =>
        Other is null && Converted is null ? Change.Encodings(UsesPrevious) : new EncodingCache(Object);

    public long Revision => Change.Revision;

    /// <summary>Returns the change as seen through a further selector, or null if it is not visible.</summary>
    /// <param name="previous">This change with the previous state. Read only for a modification.</param>
    public SelectedChange? Filter(FieldSelector fields, SelectedChange previous)
    {
        var matches = fields.Matches(Object.ToDocument());
        if (Type != WatchEventType.Modified) return matches ? this : null;
        return (fields.Matches(previous.Object.ToDocument()), matches) switch
        {
            (true, true) => this,
            (false, true) => this with { Type = WatchEventType.Added },
            (true, false) => previous with { Type = WatchEventType.Deleted },
            _ => null,
        };
    }
}
