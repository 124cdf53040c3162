using System.Diagnostics.Metrics;

namespace ControlPlane.Platform;

/// <summary>Returns a meter that neither publishes nor retains the instruments that are created on it.</summary>
internal sealed class DisabledMeterFactory : IMeterFactory
{
    private readonly Meter _meter = new("ControlPlane.Disabled");

    // A disposed meter still creates instruments, but does not register them.
    private DisabledMeterFactory() => _meter.Dispose();

    public static DisabledMeterFactory Instance { get; } = new();

    public Meter Create(MeterOptions options) => _meter;

    void IDisposable.Dispose()
    {
    }
}
