using System.Globalization;
using Membership.Namespaces;
using Xunit;

namespace Membership.Packages.Tests;

/// <summary>Tests scripts/last-change.sh, which computes the last component of the package version, on small source trees.</summary>
public sealed class VersionTests : IDisposable
{
    private const long FirstCommitTime = 1_800_000_000;
    private const long SecondCommitTime = FirstCommitTime + 60;

    private readonly string _root = Directory.CreateTempSubdirectory("membership-version-").FullName;
    private readonly string _tree;

    public VersionTests()
    {
        _tree = Path.Combine(_root, "tree");
        foreach (var folder in new[] { "scripts", "src", "proto" }) Directory.CreateDirectory(Path.Combine(_tree, folder));
        File.Copy(
            Path.Combine(ExecutablesUnderTest.RepositoryRoot, "scripts", "last-change.sh"),
            Path.Combine(_tree, "scripts", "last-change.sh"));
        foreach (var file in new[] { "src/one.cs", "src/two.cs", "proto/one.proto", "Directory.Build.props" })
            Write(file, FirstCommitTime - 60);
    }

    [Fact]
    public void Version_increases_with_each_commit_and_is_the_same_in_a_shallow_clone()
    {
        Git("init", "--quiet");
        Commit(FirstCommitTime);
        Assert.Equal(FirstCommitTime, LastChange(_tree));

        Write("src/one.cs", FirstCommitTime - 30);
        Commit(SecondCommitTime);
        Assert.Equal(SecondCommitTime, LastChange(_tree));

        var clone = Path.Combine(_root, "clone");
        Git("clone", "--quiet", "--depth", "1", $"file://{_tree}", clone);
        Assert.Equal(SecondCommitTime, LastChange(clone));
    }

    [Fact]
    public void Uncommitted_changes_give_a_higher_version_than_the_last_commit()
    {
        Git("init", "--quiet");
        Commit(FirstCommitTime);

        Write("src/one.cs", FirstCommitTime - 30);
        Assert.Equal(FirstCommitTime + 1, LastChange(_tree));
        Write("src/new file.cs", FirstCommitTime + 10);
        Assert.Equal(FirstCommitTime + 10, LastChange(_tree));
        File.Delete(Path.Combine(_tree, "src/two.cs"));
        Directory.SetLastWriteTimeUtc(Path.Combine(_tree, "src"), Time(FirstCommitTime + 20));
        Assert.Equal(FirstCommitTime + 20, LastChange(_tree));
    }

    [Fact]
    public void Without_git_the_version_comes_from_the_newest_source_file_and_ignores_build_output()
    {
        Write("src/two.cs", SecondCommitTime);
        Directory.CreateDirectory(Path.Combine(_tree, "src", "obj"));
        Write("src/obj/made.cs", SecondCommitTime + 60);

        Assert.Equal(SecondCommitTime, LastChange(_tree));
    }

    public void Dispose() => Directory.Delete(_root, recursive: true);

    private void Commit(long time)
    {
        Git("add", "--all");
        ExternalCommand.Run(
            "env", $"GIT_COMMITTER_DATE=@{time} +0000", "git", "-C", _tree, "-c", "user.name=test", "-c", "user.email=test@localhost",
            "commit", "--quiet", "--message", "change");
    }

    private void Git(params string[] arguments) => ExternalCommand.Run("git", ["-C", _tree, .. arguments]);

    private void Write(string file, long time)
    {
        var path = Path.Combine(_tree, file);
        File.AppendAllText(path, "// changed\n");
        File.SetLastWriteTimeUtc(path, Time(time));
    }

    private static DateTime Time(long seconds) => DateTimeOffset.FromUnixTimeSeconds(seconds).UtcDateTime;

    private static long LastChange(string tree) =>
        long.Parse(
            ExternalCommand.Run(Path.Combine(tree, "scripts", "last-change.sh")), NumberStyles.AllowTrailingWhite,
            CultureInfo.InvariantCulture);
}
