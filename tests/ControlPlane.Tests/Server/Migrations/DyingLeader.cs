using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Server.Migrations;

internal static class DyingLeader
{
    /// <summary>Repeats a migration until it ends. Each attempt dies after its first change to the store.</summary>
    /// <returns>The number of deaths.</returns>
    public static async Task<int> RunAsync(TestApi api, Func<Task> migrate)
    {
        for (var deathCount = 0; ; deathCount++)
        {
            var revision = api.Revision;
            api.AfterWrite = _ =>
            {
                if (api.Revision != revision) throw new IOException("killed");
            };
            var error = await Record.ExceptionAsync(migrate);
            api.AfterWrite = _ => { };
            if (error is null) return deathCount;
            Assert.IsType<IOException>(error);
        }
    }
}
