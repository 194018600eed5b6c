using System.CommandLine;
using System.Reflection;
using System.Text.Json;
using Xunit;

namespace Membership.Packages.Tests.Surface;

/// <summary>
/// Tests that mbr, membershipd and membership-keeper keep the commands, flags, defaults and error codes of earlier releases.
/// </summary>
public sealed class CommandTests
{
    private const BindingFlags Static = BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic;

    [Fact]
    public void Mbr_keeps_its_commands_flags_and_defaults()
    {
        // The builder of the command tree and the factory of its argument are found by their signatures, not by their names.
        var methods = ProgramsUnderTest.LoadAssembly("mbr", "mbr").GetTypes().SelectMany(type => type.GetMethods(Static)).ToList();
        var build = methods.Single(method => method.ReturnType == typeof(RootCommand));
        var arguments = build.GetParameters().Select(parameter =>
            methods.Single(method => method.ReturnType == parameter.ParameterType && method.GetParameters().Length == 0)
                .Invoke(null, null));

        // Never null: it returns a RootCommand.
        ReleaseBaseline.AssertNothingRemoved("commands", Describe((RootCommand)build.Invoke(null, [.. arguments])!, "mbr"));
    }

    [Fact]
    public void Error_codes_keep_their_exit_codes()
    {
        var errors = JsonElement.Parse(ProgramsUnderTest.RunAndGetOutput("/", "mbr explain --json")).GetProperty("errors").EnumerateArray();

        ReleaseBaseline.AssertNothingRemoved(
            "error-codes", errors.Select(error => $"{error.GetProperty("code")} exits {error.GetProperty("exit")}"));
    }

    // The programs parse all arguments before --version makes them exit.
    [Theory]
    [InlineData(0, "membershipd --config c --node n --state-dir s --keeper-dir k --socket s --page 127.0.0.1:7800 --replay r --version")]
    [InlineData(0, "membershipd --accept-new-identity --allow-fault-injection --log-format text --log-level error --version")]
    [InlineData(0, "membershipd --check-config c --effective --json --log-format json --log-level warning --version")]
    [InlineData(0, "membershipd --witness --config=c --state-dir=s --log-format systemd --log-level information --version")]
    [InlineData(0, "membershipd --log-level info --help")]
    [InlineData(0, "membershipd --log-level debug -h")]
    [InlineData(0, "membershipd --log-level trace --version")]
    [InlineData(64, "membershipd --no-such-flag --version")]
    [InlineData(65, "membershipd --replay /dev/null")]
    [InlineData(74, "membershipd --replay /nonexistent")]
    [InlineData(78, "membershipd --check-config /nonexistent")]
    [InlineData(0, "membership-keeper --dir d --idle-exit --version")]
    [InlineData(0, "membership-keeper --help")]
    [InlineData(0, "membership-keeper -h")]
    [InlineData(64, "membership-keeper --no-such-flag --version")]
    public void The_daemon_and_the_keeper_keep_their_flags_and_exit_codes(int expected, string commandLine)
    {
        var (code, _, error) = ProgramsUnderTest.Run("/", commandLine);

        Assert.True(code == expected, $"exit {code}: {error}");
    }

    private static IEnumerable<string> Describe(Command command, string path) =>
    [
        path,
        .. command.Aliases.Select(alias => $"{path} alias {alias}"),
        .. command.Options.SelectMany(Describe).Select(fact => $"{path} {fact}"),
        .. command.Arguments.SelectMany((argument, index) => Describe(argument).Select(fact => $"{path} argument {index + 1} {fact}")),
        .. command.Options.Any(option => option.Required) ? Array.Empty<string>() : [$"{path} requires no flag"],
        .. command.Subcommands.SelectMany(child => Describe(child, $"{path} {child.Name}")),
    ];

    private static IEnumerable<string> Describe(Option option) => option.Aliases.Prepend(option.Name)
        .SelectMany(name => Describe(option.Arity, option.HasDefaultValue ? option.GetDefaultValue() : null)
            .Select(fact => $"{name} {fact}"));

    private static IEnumerable<string> Describe(Argument argument) =>
        Describe(argument.Arity, argument.HasDefaultValue ? argument.GetDefaultValue() : null);

    private static IEnumerable<string> Describe(ArgumentArity arity, object? fallback)
    {
        if (arity.MinimumNumberOfValues == 0) yield return "needs no value";
        if (arity.MaximumNumberOfValues > 0) yield return "takes one value";
        if (arity.MaximumNumberOfValues > 1) yield return "takes several values";
        if (fallback is IConvertible and not false) yield return FormattableString.Invariant($"defaults to {fallback}");
    }
}
