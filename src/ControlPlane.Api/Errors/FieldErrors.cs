using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Errors;

/// <summary>
/// Collects a document's validation errors in Kubernetes' format, such as <c>spec.template.spec.containers[0].name:
/// Required value</c>.
/// </summary>
public sealed class FieldErrors
{
    // A 3 MB request can contain a million errors, and a user only fixes a few at a time.
    private const int CountMax = 100;

    // Long enough for any name or label, so that only bulk data is truncated.
    private const int ValueLengthMax = 512;

    private readonly List<FieldError> _errors = [];

    /// <summary>The first 100 distinct errors.</summary>
    public IReadOnlyList<FieldError> All => _errors;

    /// <summary>The number of errors found after the first 100.</summary>
    public int LeftOutCount { get; private set; }

    public bool Any => _errors.Count > 0;

    public void Required(string field, string detail = "") =>
        Add(new("FieldValueRequired", field, detail.Length == 0 ? "Required value" : $"Required value: {detail}"));

    /// <summary>Adds an <c>Invalid value</c> error.</summary>
    /// <param name="value">The value as JSON, with strings quoted.</param>
    public void Invalid(string field, string value, string detail) =>
        Add(new("FieldValueInvalid", field, $"Invalid value: {Truncate(value)}: {detail}"));

    public void NotSupported(string field, string value, params ReadOnlySpan<string> supported) =>
        Add(new("FieldValueNotSupported", field,
            $"Unsupported value: \"{Truncate(value)}\": supported values: {Quote(supported)}"));

    public void Forbidden(string field, string detail) =>
        Add(new("FieldValueForbidden", field, $"Forbidden: {detail}"));

    public void Duplicate(string field, string value) =>
        Add(new("FieldValueDuplicate", field, $"Duplicate value: {Truncate(value)}"));

    public void NotFound(string field, string value) =>
        Add(new("FieldValueNotFound", field, $"Not found: {Truncate(value)}"));

    public void TooLong(string field, int lengthMax) =>
        Add(new("FieldValueTooLong", field, $"Too long: may not be more than {lengthMax} bytes"));

    public void TooMany(string field, int count, int countMax) =>
        Add(new("FieldValueTooMany", field, $"Too many: {count}: must have at most {countMax} items"));

    public void TypeInvalid(string field, string value, string detail) =>
        Add(new("FieldValueTypeInvalid", field, $"Invalid value: {Truncate(value)}: {detail}"));

    /// <summary>
    /// Returns these errors without those that the stored object already has. List indexes are ignored, since an update
    /// can move an invalid item.
    /// </summary>
    internal FieldErrors Except(FieldErrors stored)
    {
        var known = stored._errors.ConvertAll(WithoutIndexes);
        var rest = new FieldErrors();
        rest._errors.AddRange(_errors.Where(error => !known.Remove(WithoutIndexes(error))));
        // Errors past the limit cannot be compared, so there must not be more of them.
        if (rest.Any || LeftOutCount <= stored.LeftOutCount) return rest;
        return this;

        static FieldError WithoutIndexes(FieldError error) =>
            error with { Field = string.Concat(error.Field.Where(letter => !char.IsAsciiDigit(letter))) };
    }

    // The schema and the kind's rules may both report the same missing field. Keep only the more detailed message.
    private void Add(FieldError error)
    {
        if (_errors.Count == CountMax)
        {
            LeftOutCount++;
            return;
        }

        for (var i = 0; i < _errors.Count; i++)
        {
            var known = _errors[i];
            if (known.Field != error.Field) continue;
            // The schema's enums are checked last, and add nothing to a rule that has rejected the value.
            if (error.Reason == "FieldValueNotSupported" && known.Reason is "FieldValueInvalid") return;
            if (known.Reason != error.Reason) continue;
            if (error.Reason == "FieldValueNotSupported"
                && known.Message.Split(": supported")[0] == error.Message.Split(": supported")[0])
            {
                return;
            }

            if (known.Message == error.Message) return;
            if (error.Reason != "FieldValueRequired") continue;
            if (error.Message.Length > known.Message.Length) _errors[i] = error;
            return;
        }

        _errors.Add(error);
    }

    private static string Truncate(string value) => Excerpt.Of(value, ValueLengthMax);

    private static string Quote(ReadOnlySpan<string> values)
    {
        var quoted = new List<string>();
        foreach (var value in values) quoted.Add($"\"{value}\"");
        return string.Join(", ", quoted);
    }
}

/// <summary>A validation error for one field.</summary>
/// <param name="Reason">The cause's reason, such as <c>FieldValueInvalid</c>.</param>
/// <param name="Field">The field path, such as <c>spec.parallelism</c>.</param>
/// <param name="Message">The message, without the field path.</param>
public sealed record FieldError(string Reason, string Field, string Message);
