using System.Diagnostics;
using Membership.Grpc.Tls;
using Membership.Namespaces;

namespace Membership.Client.Tests.OwnProcess;

/// <summary>A child process that runs one scenario of <see cref="ScenarioProgram"/>.</summary>
internal sealed class ScenarioProcess : IDisposable
{
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(60);

    private readonly Process _process;

    public ScenarioProcess(string scenario, string endpoint, TlsFiles? tls = null, string? collector = null)
    {
        var dotnet = Path.Combine(ExecutablesUnderTest.DotnetRoot ?? "", "dotnet");
        var start = new ProcessStartInfo(dotnet, [typeof(ScenarioProgram).Assembly.Location, scenario, endpoint])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        if (collector is not null) start.Environment["OTEL_EXPORTER_OTLP_ENDPOINT"] = collector;
        if (tls is not null)
        {
            start.Environment[TlsFiles.AuthoritiesVariable] = tls.Authorities;
            start.Environment[TlsFiles.CertificateVariable] = tls.Certificate;
            start.Environment[TlsFiles.KeyVariable] = tls.Key;
        }

        _process = Process.Start(start)!;   // Null only with UseShellExecute.
    }

    /// <summary>Returns the next step that the scenario prints, or its standard error output if the process has exited.</summary>
    public async Task<string> ReadNextStepAsync() =>
        await _process.StandardOutput.ReadLineAsync().WaitAsync(TestTimeout) ?? await _process.StandardError.ReadToEndAsync();

    public void Dispose()
    {
        _process.Kill();
        _process.WaitForExit();
        _process.Dispose();
    }
}
