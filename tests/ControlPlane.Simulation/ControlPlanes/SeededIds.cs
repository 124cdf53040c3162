using System.Globalization;
using ControlPlane.ApiServer.Context;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>Generates UIDs and name suffixes that depend only on the seed.</summary>
internal sealed class SeededIds(SeededRandom random) : IdSource
{
    public override string NewUid()
    {
        Span<byte> bytes = stackalloc byte[16];
        BitConverter.TryWriteBytes(bytes, random.Next());
        BitConverter.TryWriteBytes(bytes[8..], random.Next());
        return new Guid(bytes).ToString();
    }

    public override string NewNameSuffix() => random.Next().ToString("x5", CultureInfo.InvariantCulture)[..5];
}
