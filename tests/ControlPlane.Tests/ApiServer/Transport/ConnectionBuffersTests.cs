using ControlPlane.ApiServer.Transport;

namespace ControlPlane.Tests.ApiServer.Transport;

public sealed class ConnectionBuffersTests
{
    [Fact]
    public void After_a_flood_a_bounded_number_of_buffers_is_kept_and_each_is_lent_once()
    {
        const int count = ConnectionBuffers.FreeCountMax + 10;
        using var pool = new ConnectionBuffers();
        var flood = Enumerable.Range(0, count).Select(_ => pool.Rent()).ToList();
        flood.ForEach(buffer => buffer.Dispose());

        var later = Enumerable.Range(0, count).Select(_ => pool.Rent(1)).ToHashSet();

        Assert.Equal(count, later.Count);
        Assert.Equal(ConnectionBuffers.FreeCountMax, flood.Count(later.Contains));
        Assert.All(later, buffer => Assert.Equal(ConnectionBuffers.SizeBytes, buffer.Memory.Length));
    }
}
