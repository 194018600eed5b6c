using Xunit;

namespace Membership.Repo.Tests;

/// <summary>Checks that no program leaves its keys in a core file.</summary>
public class CoreFilePreventionTests
{
    [Fact]
    public void Every_program_prevents_core_files()
    {
        var programs = Repository.Files("src", "/Program.cs").ToList();

        Assert.NotEmpty(programs);
        Assert.All(programs, static path => Assert.Contains("CoreFiles.Prevent();", Repository.ReadLines(path)));
    }
}
