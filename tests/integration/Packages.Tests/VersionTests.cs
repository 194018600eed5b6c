using System.Globalization;
using Membership.Namespaces;
using Xunit;

namespace Membership.Packages.Tests;

/// <summary>Tests scripts/last-change.sh, which computes the last component of the package version, on small source trees.</summary>
public sealed class VersionTests : IDisposable
{
    private const long First = 1_800_000_000;
    private const long Second = First + 60;

    private readonly string _top = Directory.CreateTempSubdirectory("membership-version-").FullName;
    private readonly string _tree;

    public VersionTests()
    {
        _tree = Path.Combine(_top, "tree");
        foreach (var folder in new[] { "scripts", "src", "proto" }) Directory.CreateDirectory(Path.Combine(_tree, folder));
        File.Copy(Path.Combine(DaemonProgram.RepositoryRoot, "scripts", "last-change.sh"), Path.Combine(_tree, "scripts", "last-change.sh"));
        foreach (var file in new[] { "src/one.cs", "src/two.cs", "proto/one.proto", "Directory.Build.props" }) Write(file, First - 60);
    }

    [Fact]
    public void Each_commit_has_a_higher_number_than_the_one_before_and_the_same_in_a_shallow_clone()
    {
        Git("init", "--quiet");
        Commit(First);
        Assert.Equal(First, LastChange(_tree));

        Write("src/one.cs", First - 30);
        Commit(Second);
        Assert.Equal(Second, LastChange(_tree));

        var clone = Path.Combine(_top, "clone");
        Git("clone", "--quiet", "--depth", "1", $"file://{_tree}", clone);
        Assert.Equal(Second, LastChange(clone));
    }

    [Fact]
    public void Changes_that_are_not_committed_have_higher_numbers_than_the_commit()
    {
        Git("init", "--quiet");
        Commit(First);

        Write("src/one.cs", First - 30);
        Assert.Equal(First + 1, LastChange(_tree));
        Write("src/new file.cs", First + 10);
        Assert.Equal(First + 10, LastChange(_tree));
        File.Delete(Path.Combine(_tree, "src/two.cs"));
        Directory.SetLastWriteTimeUtc(Path.Combine(_tree, "src"), Time(First + 20));
        Assert.Equal(First + 20, LastChange(_tree));
    }

    [Fact]
    public void Without_git_the_newest_source_counts_and_what_a_build_made_does_not()
    {
        Write("src/two.cs", Second);
        Directory.CreateDirectory(Path.Combine(_tree, "src", "obj"));
        Write("src/obj/made.cs", Second + 60);

        Assert.Equal(Second, LastChange(_tree));
    }

    public void Dispose() => Directory.Delete(_top, recursive: true);

    private void Commit(long time)
    {
        Git("add", "--all");
        Command.Run("env", $"GIT_COMMITTER_DATE=@{time} +0000", "git", "-C", _tree, "-c", "user.name=test", "-c", "user.email=test@localhost", "commit", "--quiet", "--message", "change");
    }

    private void Git(params string[] arguments) => Command.Run("git", ["-C", _tree, .. arguments]);

    private void Write(string file, long time)
    {
        var path = Path.Combine(_tree, file);
        File.AppendAllText(path, "// changed\n");
        File.SetLastWriteTimeUtc(path, Time(time));
    }

    private static DateTime Time(long seconds) => DateTimeOffset.FromUnixTimeSeconds(seconds).UtcDateTime;

    private static long LastChange(string tree) => long.Parse(Command.Run(Path.Combine(tree, "scripts", "last-change.sh")), NumberStyles.AllowTrailingWhite, CultureInfo.InvariantCulture);
}
