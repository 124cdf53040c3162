using ControlPlane.Wal.Members;

namespace ControlPlane.Tests.Wal.Members;

public sealed class DirectoryLockTests
{
    [Fact]
    public void A_second_lock_fails_and_names_the_holder_until_it_is_released()
    {
        var directory = Directory.CreateTempSubdirectory("cp-lock-");
        try
        {
            using (DirectoryLock.Acquire(directory.FullName))
            {
                var exception = Assert.Throws<DirectoryInUseException>(() => DirectoryLock.Acquire(directory.FullName));
                Assert.Equal(Environment.ProcessId, exception.Holder);
                Assert.Contains(directory.FullName, exception.Message);
            }

            DirectoryLock.Acquire(directory.FullName).Dispose();
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }
}
