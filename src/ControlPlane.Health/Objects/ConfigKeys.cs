using System.Collections.Immutable;
using System.Text.Json;

namespace ControlPlane.Health.Objects;

/// <summary>The names and keys of all ConfigMaps and Secrets, without their values. Immutable.</summary>
internal sealed class ConfigKeys
{
    private readonly ImmutableDictionary<ResourceDescriptor, ImmutableDictionary<ResourceKey, HashSet<string>>> _kinds;

    private ConfigKeys(
        ImmutableDictionary<ResourceDescriptor, ImmutableDictionary<ResourceKey, HashSet<string>>> kinds) =>
        _kinds = kinds;

    /// <summary>Has listed no kind, so that it misses nothing.</summary>
    public static ConfigKeys Unknown { get; } = new([]);

    /// <summary>Whether the object is known not to exist.</summary>
    public bool Lacks(ResourceKey config) =>
        _kinds.TryGetValue(config.Resource, out var objects) && !objects.ContainsKey(config);

    /// <summary>Whether the object is known to exist without the key.</summary>
    public bool Lacks(ResourceKey config, string key) =>
        _kinds.GetValueOrDefault(config.Resource)?.GetValueOrDefault(config)?.Contains(key) == false;

    public ConfigKeys WithList(ResourceDescriptor kind, IEnumerable<ResourceObject> items) =>
        new(_kinds.SetItem(kind, items.ToImmutableDictionary(item => item.Key, KeysOf)));

    /// <summary>Returns this instance if only values have changed. The kind must have been listed.</summary>
    public ConfigKeys With(ResourceObject item)
    {
        var objects = _kinds[item.Resource];
        var keys = KeysOf(item);
        if (objects.GetValueOrDefault(item.Key)?.SetEquals(keys) == true) return this;
        return new(_kinds.SetItem(item.Resource, objects.SetItem(item.Key, keys)));
    }

    public ConfigKeys Without(ResourceKey config) =>
        new(_kinds.SetItem(config.Resource, _kinds[config.Resource].Remove(config)));

    private static HashSet<string> KeysOf(ResourceObject item)
    {
        // The reader skips the values, which can be large.
        HashSet<string> keys = [];
        var reader = new Utf8JsonReader(item.Content.Span);
        reader.Read();
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            var hasKeys = reader.ValueTextEquals("data"u8) || reader.ValueTextEquals("binaryData"u8);
            reader.Read();
            if (hasKeys && reader.TokenType == JsonTokenType.StartObject) ReadKeys(ref reader, keys);
            else reader.Skip();
        }

        return keys;
    }

    private static void ReadKeys(ref Utf8JsonReader reader, HashSet<string> keys)
    {
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            keys.Add(reader.GetString()!);
            reader.Skip();
        }
    }
}
