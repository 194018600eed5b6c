using Membership.Keeper.Postgres;

namespace Membership.Keeper.Tests.Copies;

/// <summary>Tests how the keeper reads what an existing installation of PostgreSQL has set up.</summary>
public sealed class PostgresAdoptionTests
{
    [Theory]
    [InlineData("# A = 1\n\nB = two # comment\n", "export B='two'\n")]
    [InlineData("KEY='$HOME # it''s'", "export KEY='$HOME # it'\\''s'\n")]
    [InlineData("not-a-name = 1", "")]
    public void Variables_of_the_environment_file_are_exported_literally(string file, string expected) =>
        Assert.Equal(expected, DebianEnvironment.FormatExports(file));

    [Fact]
    public void Stored_password_matches_only_itself()
    {
        var verifier = ScramVerifier.Create("first");

        Assert.True(ScramVerifier.Matches(verifier, "first"));
        Assert.False(ScramVerifier.Matches(verifier, "second"));
        Assert.False(ScramVerifier.Matches("md5abc", "first"));
    }
}
