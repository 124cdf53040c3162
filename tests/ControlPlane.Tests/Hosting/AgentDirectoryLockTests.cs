using ControlPlane.Cli.Hosting;

namespace ControlPlane.Tests.Hosting;

public sealed class AgentDirectoryLockTests
{
    [Fact]
    public void A_directory_has_one_agent_at_a_time()
    {
        var directory = Directory.CreateTempSubdirectory();
        try
        {
            using (AgentDirectoryLock.Acquire(directory.FullName))
            {
                Assert.Contains("another agent is using",
                    Assert.Throws<UserException>(() => AgentDirectoryLock.Acquire(directory.FullName)).Message);
            }

            AgentDirectoryLock.Acquire(directory.FullName).Dispose();
        }
        finally
        {
            directory.Delete(true);
        }
    }
}
