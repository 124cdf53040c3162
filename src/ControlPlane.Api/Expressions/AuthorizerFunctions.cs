using System.Collections.Immutable;

namespace ControlPlane.Api.Expressions;

/// <summary>A step of an authorization check, such as <c>authorizer.group('apps')</c>, or its decision.</summary>
/// <param name="Attributes">As described at <see cref="AdmissionExpressions.Matches"/>.</param>
internal sealed record AuthorizerValue(
    CelKind Kind,
    Func<IReadOnlyDictionary<string, string>, bool> Authorize,
    ImmutableDictionary<string, string> Attributes)
{
    public bool IsAllowed { get; init; }

    public AuthorizerValue With(CelKind kind, string attribute, string value) =>
        this with { Kind = kind, Attributes = Attributes.SetItem(attribute, value) };
}

/// <summary>The functions of the <c>authorizer</c> variable in admission expressions.</summary>
internal static class AuthorizerFunctions
{
    // Kubernetes' cost, which allows two checks per expression.
    private const long CheckCost = 350_000;

    private const string Authorizer = "authorization.Authorizer";
    private const string Path = "authorization.PathCheck";
    private const string Group = "authorization.GroupCheck";
    private const string Resource = "authorization.ResourceCheck";
    private const string Decision = "authorization.Decision";

    public static IEnumerable<Function> All =>
    [
        Function.Of<AuthorizerValue, string, string>($"({Authorizer}).serviceAccount(string, string) -> {Authorizer}",
            (step, space, name) => step.With(CelKind.Authorizer, "serviceAccountNamespace", space)
                .With(CelKind.Authorizer, "serviceAccountName", name)),
        Function.Of<AuthorizerValue, string>($"({Authorizer}).path(string) -> {Path}", (step, path) =>
            path.Trim().Length == 0
                ? new CelError("path must not be empty")
                : step.With(CelKind.PathCheck, "path", path)),
        Step(Authorizer, "group", Group),
        Step(Group, "resource", Resource),
        Step(Resource, "subresource", Resource),
        Step(Resource, "namespace", Resource),
        Step(Resource, "name", Resource),
        Step(Resource, "fieldSelector", Resource),
        Step(Resource, "labelSelector", Resource),
        Check(Path),
        Check(Resource),
        Function.Of<AuthorizerValue>($"({Decision}).allowed() -> bool", decision => decision.IsAllowed),

        // The authorizer reads local state, so it cannot fail, and it gives no reasons.
        Function.Of<AuthorizerValue>($"({Decision}).reason() -> string", _ => ""),
        Function.Of<AuthorizerValue>($"({Decision}).errored() -> bool", _ => false),
        Function.Of<AuthorizerValue>($"({Decision}).error() -> string", _ => ""),
    ];

    private static Function Step(string from, string attribute, string to) => Function.Of<AuthorizerValue, string>(
        $"({from}).{attribute}(string) -> {to}", (step, value) => step.With(CelType.Named(to)!.Kind, attribute, value));

    private static Function Check(string from) =>
        Function.Metered($"({from}).check(string) -> {Decision}", (values, budget) =>
        {
            if (!budget.Spend(CheckCost)) return CelError.CostLimitExceeded;
            var check = ((AuthorizerValue)values[0]!).With(CelKind.Decision, "verb", (string)values[1]!);
            return check with { IsAllowed = check.Authorize(check.Attributes) };
        });
}
