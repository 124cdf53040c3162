using System.Globalization;
using System.Text.Json.Nodes;

namespace ControlPlane.Importing.Sources;

/// <summary>An imported file is invalid. The message names the file, the field and the cause.</summary>
internal sealed class ImportException(string message) : Exception(message);

/// <summary>
/// A field of an imported file, which may be absent. Reading a value marks it as converted, and <see cref="Unread"/>
/// lists all others. So read only what you use, and call <see cref="LeaveOut"/> if you discard it afterwards.
/// </summary>
internal sealed class SourceField
{
    private const int ShownLengthMax = 80;

    // Keeps every product of two values, such as MiB in bytes, within the range of decimal.
    private const decimal NumberMax = 1e15m;

    private readonly JsonNode? _node;
    private readonly ICollection<string> _warnings;
    private Dictionary<string, SourceField>? _children;
    private bool _isRead, _isPartlyRead;

    public SourceField(JsonNode? node, string file, ICollection<string> warnings)
    {
        _node = node;
        File = file;
        _warnings = warnings;
    }

    public string File { get; }

    public string Path { get; private init; } = "";

    /// <summary>Its key in the parent object.</summary>
    public string Name { get; private init; } = "";

    /// <summary>Substitutes variables in every value that is read, here and below.</summary>
    public Func<SourceField, string, string>? Interpolate { get; init; }

    /// <summary>Receives the lines of <see cref="ReportLoss"/>, here and below. Null adds them to the warnings.
    /// </summary>
    public ICollection<string>? Losses { get; init; }

    public bool Exists => _node is not null;

    public bool IsObject => _node is JsonObject;

    public bool IsList => _node is JsonArray;

    /// <summary>The value as a string, which may be empty. Null if absent.</summary>
    public string? Value
    {
        get
        {
            if (_node is JsonObject or JsonArray) throw Invalid("must be a single value");
            MarkRead();
            if (field is not null || _node?.ToString() is not { } text) return field;
            // Typical of a command that was copied from a web page, and invisible in an editor.
            if (text.Contains('\u00A0')) Warn("has a no-break space (U+00A0), which is kept and separates no words");
            return field = Interpolate?.Invoke(this, text) ?? text;
        }
    }

    /// <summary>Null if absent or empty.</summary>
    public string? Text => Value is "" ? null : Value;

    public string Required => Text ?? throw Error("is missing; add it");

    /// <summary>Also accepts a number in quotes.</summary>
    public decimal? Number
    {
        get
        {
            if (Text is null) return null;
            var isNumber = decimal.TryParse(Text, NumberStyles.Float, CultureInfo.InvariantCulture, out var number);
            if (isNumber && number is >= 0 and <= NumberMax) return number;
            throw Invalid("must be a number such as 2 or 0.5, and not negative");
        }
    }

    public long? Integer => Number % 1 > 0 ? throw Invalid("must be a whole number") : (long?)Number;

    /// <summary>Rounded up to whole seconds.</summary>
    public long? Seconds => Number is { } number ? (long)Math.Ceiling(number) : null;

    public bool? Flag => Text?.Trim().ToLowerInvariant() switch
    {
        null => null,
        "true" or "yes" or "on" or "y" => true,
        "false" or "no" or "off" or "n" => false,
        _ => throw Invalid("must be true or false"),
    };

    /// <summary>The items of a list. Any other value counts as a list of one.</summary>
    public List<SourceField> Items => _node is JsonArray items
        ? ReadIfEmpty([.. items.Select((item, index) => Child($"{index}", $"{Path}[{index}]", item))])
        : ReadIfEmpty(Exists ? [this] : []);

    public List<string> Texts => Items.ConvertAll(item => item.Value ?? "");

    public List<SourceField> Members => ReadIfEmpty([.. Fields?.Select(member => this[member.Key]) ?? []]);

    /// <summary>The paths of the outermost fields of which nothing was read.</summary>
    public IEnumerable<string> Unread
    {
        get
        {
            if (_isRead || !Exists) return [];
            if (Path != "" && !_isPartlyRead) return [Path];
            var children = IsList ? Items : Members;
            return children.SelectMany(child => child.Unread);
        }
    }

    private SourceField? Parent { get; init; }

    private JsonObject? Fields => _node is null or JsonObject ? (JsonObject?)_node : throw Invalid("must be an object");

    private string Location => Path == "" ? File : $"{File}: {Path}";

    public SourceField this[string name] => Child(name, Path == "" ? name : $"{Path}.{name}", Fields?[name]);

    /// <summary>Returns this field, or an alternative spelling if it is absent.</summary>
    public SourceField Or(SourceField other) => Exists || !other.Exists ? this : other;

    /// <summary>Searches all text below this field, without marking any as read.</summary>
    public bool Mentions(string word) => _node?.ToJsonString().Contains(word, StringComparison.Ordinal) == true;

    /// <summary>Returns the choice that matches regardless of case, or null if the field is absent.</summary>
    public string? OneOf(params string[] choices) => Text is not { } text ? null
        : Array.Find(choices, choice => choice.Equals(text.Trim(), StringComparison.OrdinalIgnoreCase))
            ?? throw Invalid($"must be one of {string.Join(", ", choices)}");

    /// <summary>Reports the whole field as left out, unless it is absent or empty.</summary>
    public void LeaveOut(string reason)
    {
        if (_node is JsonValue ? _node.ToString() != "" : _node.Count() > 0) Warn($"left out: {reason}");
        MarkRead();
    }

    /// <summary>Reports something that the app probably depends on. An import prints these last.</summary>
    public void ReportLoss(string what)
    {
        (Losses ?? _warnings).Add($"{Location}: lost: {what}");
        MarkRead();
    }

    /// <summary>Keeps the whole field out of <see cref="Unread"/>.</summary>
    public void MarkRead()
    {
        _isRead = true;
        for (var one = this; one is { _isPartlyRead: false }; one = one.Parent) one._isPartlyRead = true;
    }

    public void Warn(string message) => _warnings.Add($"{Location}: {message}");

    public ImportException Error(string problem) => new($"{Location}: {problem}");

    public ImportException Invalid(string rule) =>
        Error($"{Excerpt.Of(Api.Documents.Fields.Show(_node), ShownLengthMax)} {rule}");

    private List<SourceField> ReadIfEmpty(List<SourceField> children)
    {
        if (children.Count == 0) MarkRead();
        return children;
    }

    // Absent fields are not cached, because a converter asks for many more than a file has.
    private SourceField Child(string name, string path, JsonNode? node)
    {
        if (_children?.GetValueOrDefault(name) is { } known) return known;
        var child = new SourceField(node, File, _warnings)
        {
            Name = name,
            Path = path,
            Parent = this,
            Interpolate = Interpolate,
            Losses = Losses,
        };
        return node is null ? child : (_children ??= [])[name] = child;
    }
}
