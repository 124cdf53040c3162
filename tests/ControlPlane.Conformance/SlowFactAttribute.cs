using System.Runtime.CompilerServices;
using Xunit.v3;

namespace ControlPlane.Conformance;

/// <summary>A test that <c>dotnet test</c> skips and CI runs separately (<c>-explicit only</c>).</summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class SlowFactAttribute : FactAttribute, ITraitAttribute
{
    /// <param name="budgetSeconds">
    /// The timeout, after which the test fails. Use several times its duration on an idle host.
    /// </param>
    public SlowFactAttribute(
        int budgetSeconds, [CallerFilePath] string? sourceFilePath = null, [CallerLineNumber] int sourceLineNumber = -1)
        : base(sourceFilePath, sourceLineNumber)
    {
        BudgetSeconds = budgetSeconds;
        Timeout = budgetSeconds * 1000;
        Explicit = true;
    }

    public int BudgetSeconds { get; }

    public IReadOnlyCollection<KeyValuePair<string, string>> GetTraits() => [new("Speed", "Slow")];
}
