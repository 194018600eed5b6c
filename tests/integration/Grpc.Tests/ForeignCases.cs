using Xunit;

namespace Membership.Grpc.Tests;

/// <summary>Runs a third-party gRPC client script from the Interop folder. A script prints one "ok" line for each case that passes.</summary>
internal static class ForeignCases
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    /// <summary>The directory that contains the proto files.</summary>
    public static string Protos => Path.Combine(AppContext.BaseDirectory, "Protos");

    /// <summary>Runs a script and asserts that it exits with code 0 and passes the expected number of cases.</summary>
    public static async Task PassAsync(int cases, Foreign foreign, string script, params string[] arguments)
    {
        using var client = ForeignProgram.Start(foreign, script, arguments);
        client.StandardInput.Close();
        var output = client.StandardOutput.ReadToEndAsync();
        var errors = client.StandardError.ReadToEndAsync();
        await client.WaitForExitAsync().WaitAsync(Patience);

        string said = await output + await errors;
        int passed = said.Split('\n').Count(line => line.StartsWith("ok ", StringComparison.Ordinal));
        Assert.True(client.ExitCode == 0 && passed == cases, $"{passed} of {cases} cases passed, exit code {client.ExitCode}:\n{said}");
    }
}
