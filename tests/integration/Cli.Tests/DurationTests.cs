using Membership.Cli.Text;

namespace Membership.Cli.Tests;

/// <summary>Tests the parsing of durations and sizes on the command line.</summary>
public sealed class DurationTests
{
    [Theory]
    [InlineData("250us", 2500L)]
    [InlineData("0.3333333333333333s", 3_333_333L)]
    [InlineData("3", 30_000_000L)]
    [InlineData("2m", 1_200_000_000L)]
    [InlineData("1.5h", 54_000_000_000L)]
    [InlineData("NaN", null)]
    [InlineData("-1s", null)]
    [InlineData("1d", TimeSpan.TicksPerDay)]
    [InlineData("1h30m", 90 * TimeSpan.TicksPerMinute)]
    [InlineData("1h30", null)]
    [InlineData("1y", null)]
    [InlineData("5000000d5000000d5000000d", null)]
    [InlineData("999999999999h", null)]
    public void Duration_is_parsed_from_numbers_with_units(string text, long? ticks) =>
        Assert.Equal(ticks, DurationAndSizeText.TryParseDuration(text, out var duration) ? duration.Ticks : null);

    [Theory]
    [InlineData("64", 64L)]
    [InlineData("16KiB", 16_384L)]
    [InlineData("10kB", 10_000L)]
    [InlineData("1MB", 1_000_000L)]
    [InlineData("1.5KiB", 1536L)]
    [InlineData("1GiB", 1L << 30)]
    [InlineData("1.5B", null)]
    [InlineData("1KiB1B", null)]
    [InlineData("1TB", null)]
    public void Size_is_parsed_from_a_number_with_an_optional_unit(string text, long? expected) =>
        Assert.Equal(expected, DurationAndSizeText.TryParseSize(text, out var bytes) ? bytes : null);
}
