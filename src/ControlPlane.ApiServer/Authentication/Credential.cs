using System.Collections.Immutable;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Authentication;

/// <summary>An object that a token is bound to. An object with the same name and another UID does not count.</summary>
internal sealed record BoundObject(ResourceKey Key, string Uid);

/// <summary>The objects that must exist for an identity to be valid. Thread-safe.</summary>
internal sealed class Credential
{
    // As in Kubernetes, a token stays valid this long after the deletionTimestamp of an object held by finalizers.
    private static readonly TimeSpan DeletionLeeway = TimeSpan.FromMinutes(1);

    private readonly ImmutableArray<BoundObject> _objects;
    private readonly byte[][] _storeKeys;

    // The revision at which each object was last found intact, so that an unchanged object is not parsed again.
    private readonly long[] _intactAt;
    private volatile bool _isRevoked;

    public Credential(ImmutableArray<BoundObject> objects)
    {
        _objects = objects;
        _storeKeys = [.. objects.Select(bound => ObjectKeys.Of(bound.Key))];
        _intactAt = new long[objects.Length];
        IsOfUser = objects.Any(bound => bound.Key.Resource.Equals(ConfigMap.Resource));
    }

    /// <summary>Whether this is the credential of a user from <c>user add</c> or <c>app credential</c>.</summary>
    public bool IsOfUser { get; }

    /// <summary>Set once a linearizable read has confirmed the revocation. UIDs are never reused.</summary>
    public bool IsRevoked { get => _isRevoked; set => _isRevoked = value; }

    /// <summary>Returns whether the key that signed the token is no longer trusted.</summary>
    public Func<bool> IsKeyRetired { get; set; } = () => false;

    /// <summary>Parses the result of <see cref="ToString"/>.</summary>
    /// <exception cref="FormatException">The text has another form.</exception>
    public static Credential Parse(string text) => new([.. text.Split(' ').Select(part =>
        part.Split('/') is [var plural, var @namespace, var name, var uid]
            && KindTable.Served.TryFind("", "v1", plural, out var resource)
            ? new BoundObject(new(resource, resource.IsNamespaced ? @namespace : null, name), uid)
            : throw new FormatException($"not a credential: {text}"))]);

    /// <summary>Returns whether all objects exist in a view.</summary>
    public bool IsValidIn(StoreView view, TimeProvider time)
    {
        for (var i = 0; i < _storeKeys.Length; i++)
        {
            if (view.Get(_storeKeys[i]) is not { } record) return false;
            if (record.Modified.Value == Volatile.Read(ref _intactAt[i])) continue;
            if (MetadataReader.Uid(record.Value.Span) != _objects[i].Uid) return false;
            if (!MetadataReader.IsBeingDeleted(record.Value.Span))
            {
                Volatile.Write(ref _intactAt[i], record.Modified.Value);
            }
            else if (IsOfUser
                || !StoredObjects.ToDocument(record).TryGetTime(out var deleted, "metadata", "deletionTimestamp")
                || deleted < time.GetUtcNow() - DeletionLeeway)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Returns the form in <see cref="Caller.Credential"/>.</summary>
    public override string ToString() => string.Join(' ', _objects.Select(
        bound => $"{bound.Key.Resource.Plural}/{bound.Key.Namespace}/{bound.Key.Name}/{bound.Uid}"));
}
