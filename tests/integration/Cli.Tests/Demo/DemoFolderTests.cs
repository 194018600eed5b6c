using Membership.Cli.Demo;

namespace Membership.Cli.Tests.Demo;

public class DemoFolderTests
{
    private static readonly DemoAddresses Addresses = new(20_000);

    [Fact]
    public async Task Demo_folder_and_key_are_owner_only_and_deleted_on_dispose()
    {
        string path;
        using (var folder = await DemoFolder.CreateAsync(5, Addresses, keep: false))
        {
            path = folder.Path;

            Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute, File.GetUnixFileMode(path));
            Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(Path.Combine(path, "demo.key")));
        }

        Assert.False(Directory.Exists(path));
    }

    [Fact]
    public async Task Next_demo_removes_the_folder_of_a_killed_demo_unless_it_is_marked_keep()
    {
        var leftOver = Path.Combine(Path.GetTempPath(), $"membership-demo.{int.MaxValue}.test{Environment.ProcessId}");
        var kept = leftOver + "kept";
        Directory.CreateDirectory(leftOver);
        Directory.CreateDirectory(kept);
        File.WriteAllText(Path.Combine(kept, "keep"), "");

        try
        {
            using var folder = await DemoFolder.CreateAsync(1, Addresses, keep: false);

            Assert.False(Directory.Exists(leftOver));
            Assert.True(Directory.Exists(kept));
        }
        finally
        {
            Directory.Delete(kept, recursive: true);
        }
    }

    [Fact]
    public async Task Socket_paths_fit_into_a_socket_address()
    {
        using var folder = await DemoFolder.CreateAsync(9, Addresses, keep: false);

        Assert.True(System.Text.Encoding.UTF8.GetByteCount(folder.GetSocketPath(9)) <= 107);
        Assert.True(System.Text.Encoding.UTF8.GetByteCount(Path.Combine(folder.GetKeeperDirectory(9), "keeper.sock")) <= 107);
    }
}
