using Membership.Cli.Demo;

namespace Membership.Cli.Tests.Demo;

public class DemoFolderTests
{
    private static readonly DemoAddresses Addresses = new(20_000);

    [Fact]
    public async Task The_folder_and_the_key_are_for_this_user_only_and_go_away_with_it()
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
    public async Task What_a_killed_demo_left_is_removed_by_the_next_one_and_what_was_kept_is_not()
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
