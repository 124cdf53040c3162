namespace ControlPlane.Apps.Settings;

/// <summary>Values of <see cref="SettingRule.Schema"/>. Each accepts null, which counts as absent.</summary>
internal static class SettingSchemas
{
    public const string Text = """{"type": ["string", "null"]}""";
    public const string TextOrFalse = """{"anyOf": [{"type": ["string", "null"]}, {"const": false}]}""";
    public const string Count = """{"type": ["integer", "null"], "minimum": 0}""";
    public const string Quantity = """{"type": ["string", "number", "null"]}""";
    public const string Names = """{"type": ["array", "null"], "items": {"type": "string"}}""";
}
