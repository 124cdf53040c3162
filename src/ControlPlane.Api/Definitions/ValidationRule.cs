using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Expressions;

namespace ControlPlane.Api.Definitions;

/// <summary>A compiled entry of <c>x-kubernetes-validations</c>. Immutable.</summary>
internal sealed class ValidationRule
{
    // Kubernetes' cost limit for one evaluation of one rule, which is about 100 ms.
    private const long StepCountMax = 1_000_000;

    private static readonly string[] Reasons =
        ["FieldValueInvalid", "FieldValueForbidden", "FieldValueRequired", "FieldValueDuplicate"];

    private readonly string _text;
    private readonly string _message;
    private readonly string _reason;
    private readonly Expression? _rule;
    private readonly Expression? _messageExpression;
    private readonly bool _isOldOptional;

    private ValidationRule(JsonObject entry, CelType type, FieldErrors errors, string path, bool isStrict)
    {
        _text = entry.Text("rule").Trim();
        _message = entry.Text("message").Trim();
        _reason = entry.Text("reason");
        _isOldOptional = entry.Flag("optionalOldSelf") == true;
        var old = _isOldOptional ? CelType.Optional(type) : type;
        (string, CelType)[] variables = [("self", type), ("oldSelf", old)];
        if (_text.Length == 0) errors.Required($"{path}.rule", "rule is not specified");
        else _rule = Compile(entry, "rule", CelType.Bool, variables, errors, path, isStrict);
        if (entry.Text("messageExpression").Length > 0)
        {
            _messageExpression =
                Compile(entry, "messageExpression", CelType.String, variables, errors, path, isStrict);
        }

        UsesOldSelf = _rule?.Used.Contains("oldSelf") == true || _messageExpression?.Used.Contains("oldSelf") == true;
        RelativePath = ResolveFieldPath(entry, type, errors, path);
    }

    /// <summary>Whether this is a transition rule, that is, it references <c>oldSelf</c>.</summary>
    public bool UsesOldSelf { get; }

    /// <summary>Whether the rule is skipped if there is no old value.</summary>
    public bool RequiresOldSelf => UsesOldSelf && !_isOldOptional;

    /// <summary>
    /// The relative path at which failures are reported, such as <c>.replicas</c>. Empty for the value itself.
    /// </summary>
    public string RelativePath { get; }

    /// <summary>Compiles a rule.</summary>
    /// <param name="type">The type of <c>self</c>.</param>
    /// <param name="errors">Receives errors in the rule.</param>
    /// <param name="path">The rule's path in the definition.</param>
    public static ValidationRule Read(JsonObject entry, CelType type, FieldErrors errors, string path, bool isStrict)
    {
        CheckString(entry, "message", errors, path);
        CheckString(entry, "fieldPath", errors, path);
        CheckString(entry, "messageExpression", errors, path);
        if (entry.Text("rule").Trim().Contains('\n') && entry.Text("message").Length == 0)
        {
            errors.Required($"{path}.message", "message must be specified if rule contains line breaks");
        }

        if (entry.Text("reason") is { Length: > 0 } reason && !Reasons.Contains(reason))
        {
            errors.NotSupported($"{path}.reason", reason, Reasons);
        }

        return new(entry, type, errors, path, isStrict);
    }

    /// <summary>Evaluates the rule.</summary>
    /// <param name="old">The old value, or null if there is none.</param>
    /// <param name="budget">The cost budget shared by all rules of the object.</param>
    /// <returns>The error message, or null if the rule passes.</returns>
    public string? Check(object? self, object? old, Budget budget)
    {
        if (_rule is null) return $"rule compile error: reapply the definition to see the error: {_text}";
        if (_isOldOptional) old = old is null ? Optional.None : Optional.Of(old);
        var result = Run(_rule, self, old, budget);
        if (result is true) return null;
        if (result is not CelError problem) return Message(self, old, budget);
        var rule = _message.Length > 0 ? _message : $"failed rule: {_text}";
        if (ReferenceEquals(problem, CelError.CostLimitExceeded))
        {
            return $"'{problem.Text}': no further validation rules will be run due to call cost exceeds limit for"
                + $" rule: {rule}";
        }

        return ReferenceEquals(problem, CelError.NoOverload)
            ? $"'{problem.Text}': call arguments did not match a supported operator, function or macro signature for"
                + $" rule: {rule}"
            : $"{problem.Text} evaluating rule: {rule}";
    }

    /// <summary>Adds a field error with the rule's <c>reason</c>.</summary>
    public void Report(FieldErrors errors, string field, string value, string problem)
    {
        switch (_reason)
        {
            case "FieldValueForbidden":
                errors.Forbidden(field, problem);
                break;
            case "FieldValueRequired":
                errors.Required(field, problem);
                break;
            case "FieldValueDuplicate":
                errors.Duplicate(field, $"{value}: {problem}");
                break;
            default:
                errors.Invalid(field, value, problem);
                break;
        }
    }

    private static object? Run(Expression expression, object? self, object? old, Budget budget)
    {
        var own = new Budget(Math.Min(StepCountMax, budget.Remaining));
        var before = own.Remaining;
        var result = expression.Run(own, self, old);
        budget.Spend(before - Math.Max(0, own.Remaining));
        return result;
    }

    // Fall back to the static message if messageExpression fails or returns an empty or multi-line string.
    private string Message(object? self, object? old, Budget budget)
    {
        if (_messageExpression is not null && Run(_messageExpression, self, old, budget) is string text
            && text.Trim() is { Length: > 0 } made && !made.Contains('\n'))
        {
            return made;
        }

        return _message.Length > 0 ? _message : $"failed rule: {_text}";
    }

    private static void CheckString(JsonObject entry, string name, FieldErrors errors, string path)
    {
        if (entry.TextOrNull(name) is not { } text) return;
        if (text.Trim().Length == 0)
        {
            errors.Invalid($"{path}.{name}", Fields.Show(text), $"{name} must be non-empty if specified");
        }
        else if (name != "messageExpression" && text.Trim().Contains('\n'))
        {
            errors.Invalid($"{path}.{name}", Fields.Show(text), $"{name} must not contain line breaks");
        }
    }

    private static Expression? Compile(JsonObject entry, string name, CelType wanted,
        (string Name, CelType Type)[] variables, FieldErrors errors, string path, bool isStrict)
    {
        var text = entry.Text(name).Trim();
        var expression = Expression.Compile(text, variables, out var fault, isStrict);
        if (expression is null)
        {
            errors.Invalid($"{path}.{name}", Fields.Show(text),
                $"compilation failed: ERROR: <input>:{fault!.Locate(text)}");
        }
        else if (expression.Type.Kind != wanted.Kind && expression.Type.Kind != CelKind.Dyn)
        {
            errors.Invalid($"{path}.{name}", Fields.Show(text),
                $"must evaluate to a {wanted}, not a {expression.Type}");
            return null;
        }

        return expression;
    }

    // Resolves fieldPath, which must consist of names and refer to a field in the schema.
    private static string ResolveFieldPath(JsonObject entry, CelType type, FieldErrors errors, string path)
    {
        if (entry.Text("fieldPath").Trim() is not { Length: > 0 } text) return "";
        var place = new System.Text.StringBuilder();
        foreach (var name in JsonPath.TryParse(text)?.Names ?? [])
        {
            var next = type.Kind == CelKind.Map ? type.Element : type.Fields.GetValueOrDefault(name);
            if (next is null)
            {
                place.Clear();
                break;
            }

            place.Append(type.Kind == CelKind.Map ? $"[{name}]" : $".{name}");
            type = next;
        }

        if (place.Length == 0)
        {
            errors.Invalid($"{path}.fieldPath", Fields.Show(text), "fieldPath must be a valid path: name an existing"
                + " field relative to the rule, such as .replicas or .labels['app']");
        }

        return place.ToString();
    }
}
