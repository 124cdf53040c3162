using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Expressions;

/// <summary>The compiled CEL expressions of an admission webhook or policy. Immutable.</summary>
public sealed class AdmissionExpressions
{
    // Kubernetes' cost limits for all match conditions and for all validations of one binding.
    private const long ConditionsCostMax = 2_500_000;
    private const long ValidationsCostMax = 10_000_000;

    // Kubernetes' limit for the result of a messageExpression.
    private const int MessageLengthMax = 5 * 1024;

    private const string OutOfBudget =
        "validation failed due to running out of cost budget, no further validation rules will be run";

    private readonly bool _hasParams;
    private readonly bool _isStrict;
    private readonly ImmutableArray<(string Text, Expression? Code)> _conditions;
    private readonly ImmutableDictionary<string, Expression?> _variables =
        ImmutableDictionary<string, Expression?>.Empty;

    private readonly ImmutableArray<PolicyValidation> _validations;
    private readonly ImmutableArray<(string Key, Expression? Code)> _annotations;

    private AdmissionExpressions(ObjectCheck owner, bool isStrict)
    {
        _hasParams = owner.Has("paramKind");
        _isStrict = isStrict;
        _conditions = [.. owner.Items("matchConditions").Select(
            one => (one.Text("expression").Trim(), Compile(one, "expression", null, CelKind.Bool)))];
        var types = new Dictionary<string, CelType>();
        foreach (var variable in owner.Items("variables"))
        {
            var code = Compile(variable, "expression", CelType.Object(types));
            _variables = _variables.SetItem(variable.Text("name"), code);
            types[variable.Text("name")] = code is null || code.Type.Kind == CelKind.Null ? CelType.Dyn : code.Type;
        }

        var all = CelType.Object(types);
        _validations = [.. owner.Items("validations").Select(one => new PolicyValidation(
            one.Text("expression").Trim(), Compile(one, "expression", all, CelKind.Bool), one.Text("message").Trim(),
            Compile(one, "messageExpression", all, CelKind.String), one.Text("reason")))];
        _annotations = [.. owner.Items("auditAnnotations").Select(
            one => (one.Text("key"), Compile(one, "valueExpression", all, CelKind.String, CelKind.Null)))];
    }

    /// <summary>
    /// Compiles a webhook or the <c>spec</c> of a policy. An expression that does not compile fails when it is
    /// evaluated.
    /// </summary>
    public static AdmissionExpressions Compile(JsonObject owner) =>
        new(ObjectCheck.Of(owner), isStrict: false);

    /// <summary>Evaluates <c>matchConditions</c>.</summary>
    /// <param name="inputs">
    /// Returns <c>object</c>, <c>oldObject</c>, <c>request</c>, <c>params</c> or <c>namespaceObject</c>. Called only
    /// for those that an expression reads, possibly several times.
    /// </param>
    /// <param name="authorize">
    /// Decides a check of <c>authorizer</c>. The keys are <c>verb</c> and either <c>path</c> or <c>group</c>,
    /// <c>resource</c> and optionally <c>subresource</c>, <c>namespace</c> and <c>name</c>. The check is for the
    /// requesting user, unless it has <c>serviceAccountNamespace</c> and <c>serviceAccountName</c>.
    /// </param>
    /// <param name="error">Set if a condition failed to evaluate and none was false.</param>
    /// <returns>True if all conditions are true.</returns>
    public bool Matches(
        Func<string, JsonNode?> inputs, Func<IReadOnlyDictionary<string, string>, bool> authorize, out string? error)
    {
        error = null;
        if (_conditions.IsEmpty) return true;
        // As in Kubernetes, match conditions do not see the namespace.
        var environment = new AdmissionEnvironment(
            name => name == "namespaceObject" ? null : inputs(name), authorize, _variables, ConditionsCostMax);
        string? first = null;
        foreach (var (text, code) in _conditions)
        {
            var result = environment.Run(code);
            if (environment.IsExhausted) error = OutOfBudget;
            if (result is false || environment.IsExhausted) return false;
            if (result is not true) first ??= ErrorOf(text, result);
        }

        error = first;
        return first is null;
    }

    /// <summary>Evaluates <c>validations</c>. The parameters are those of <see cref="Matches"/>.</summary>
    /// <returns>Those that were false or failed to evaluate, with their <c>reason</c> or "".</returns>
    public IReadOnlyList<(string Message, string Reason, bool IsError, int Index)> Validate(
        Func<string, JsonNode?> inputs, Func<IReadOnlyDictionary<string, string>, bool> authorize)
    {
        var environment = new AdmissionEnvironment(inputs, authorize, _variables, ValidationsCostMax);
        var failures = new List<(string, string, bool, int)>();
        foreach (var (index, validation) in _validations.Index())
        {
            var result = environment.Run(validation.Code);
            if (result is false) failures.Add((validation.MessageIn(environment), validation.Reason, false, index));
            else if (result is not true && !environment.IsExhausted)
            {
                failures.Add((ErrorOf(validation.Text, result), "", true, index));
            }

            if (environment.IsExhausted) return [.. failures, (OutOfBudget, "", true, index)];
        }

        return failures;
    }

    /// <summary>Evaluates <c>auditAnnotations</c>, and omits those that fail or are empty.</summary>
    public IEnumerable<(string Key, string Value)> AuditAnnotations(
        Func<string, JsonNode?> inputs, Func<IReadOnlyDictionary<string, string>, bool> authorize)
    {
        var environment = new AdmissionEnvironment(inputs, authorize, _variables, ValidationsCostMax);
        foreach (var (key, code) in _annotations)
        {
            if (environment.Run(code) is string { Length: > 0 } value) yield return (key, value);
        }
    }

    /// <summary>Reports the expressions that do not compile or have the wrong type.</summary>
    internal static void Check(ObjectCheck owner) => _ = new AdmissionExpressions(owner, isStrict: true);

    private static string ErrorOf(string text, object? result) =>
        $"expression '{text}' resulted in error: {(result as CelError)?.Text ?? "the result is not a bool"}";

    /// <param name="wanted">The allowed result types. Empty for any.</param>
    private Expression? Compile(ObjectCheck owner, string field, CelType? variables, params CelKind[] wanted)
    {
        if (owner.Text(field).Trim() is not { Length: > 0 } text) return null;
        var declared = AdmissionEnvironment.Declare(_hasParams, field != "messageExpression", variables);
        var code = Expression.Compile(text, declared, out var fault, _isStrict);
        if (code is null) owner.Invalid(field, $"compilation failed: ERROR: <input>:{fault!.Locate(text)}");
        else if (wanted.Length > 0 && !wanted.Contains(code.Type.Kind))
        {
            var names = string.Join(' ', wanted.Select(CelType.Of));
            owner.Invalid(
                field, $"must evaluate to {(wanted.Length == 1 ? names : $"one of [{names}]")} but got {code.Type}");
        }

        return code;
    }

    private sealed record PolicyValidation(
        string Text, Expression? Code, string Message, Expression? MessageCode, string Reason)
    {
        // Falls back to the static message if messageExpression fails or returns an unusable string.
        public string MessageIn(AdmissionEnvironment environment)
        {
            var computed = MessageCode is null ? null : (environment.Run(MessageCode) as string)?.Trim();
            if (computed is { Length: > 0 and <= MessageLengthMax } && !computed.Contains('\n')) return computed;
            return Message.Length > 0 ? Message : $"failed expression: {Text}";
        }
    }
}
