using System.CommandLine;
using System.Globalization;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Rules;

namespace ControlPlane.Cli;

/// <summary>An option whose value is a duration, such as <c>30s</c>.</summary>
internal sealed class DurationOption : Option<string?>
{
    public DurationOption(string name, string description, string? byDefault = null) : base(name)
    {
        Description = description;
        HelpName = "DURATION";
        if (byDefault is not null) DefaultValueFactory = _ => byDefault;
    }

    /// <summary>Whether a number without a unit means seconds, for a flag that was released that way.</summary>
    public bool AcceptsSeconds { get; init; }

    /// <summary>Returns the value or the default, or zero if there is neither.</summary>
    /// <exception cref="InputException">The value is not a duration.</exception>
    public TimeSpan Get(ParseResult parsed) => Find(parsed) ?? TimeSpan.Zero;

    /// <summary>Returns the value or the default, or null if there is neither.</summary>
    /// <exception cref="InputException">The value is not a duration.</exception>
    public TimeSpan? Find(ParseResult parsed)
    {
        if (parsed.GetValue(this) is not { } text) return null;
        if (Durations.TryParse(text, out var duration)) return duration;
        return AcceptsSeconds && double.TryParse(text, CultureInfo.InvariantCulture, out var seconds)
            ? Saturating.Seconds(seconds > 0 ? seconds : 0)
            : throw new InputException($"{Name}: \"{text}\" is {Durations.Invalid}");
    }
}
