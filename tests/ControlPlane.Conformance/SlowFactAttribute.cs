using System.Runtime.CompilerServices;
using ControlPlane.Harness;
using Xunit.v3;

namespace ControlPlane.Conformance;

/// <summary>A test that <c>dotnet test</c> skips and CI runs separately (<c>-explicit only</c>).</summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class SlowFactAttribute : FactAttribute, ITraitAttribute
{
    public SlowFactAttribute(
        [CallerFilePath] string? sourceFilePath = null, [CallerLineNumber] int sourceLineNumber = -1)
        : base(sourceFilePath, sourceLineNumber)
    {
        Timeout = TestTimeout.WholeTestMs;
        Explicit = true;
    }

    /// <summary>Gives the test an hour. For the longest ones of <c>.ci/long</c>.</summary>
    public bool IsLongest
    {
        get => Timeout == TestTimeout.LongestTestMs;
        set => Timeout = value ? TestTimeout.LongestTestMs : TestTimeout.WholeTestMs;
    }

    public IReadOnlyCollection<KeyValuePair<string, string>> GetTraits() => [new("Speed", "Slow")];
}
