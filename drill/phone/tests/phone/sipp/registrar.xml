<?xml version="1.0" encoding="ISO-8859-1" ?>
<!-- SIPp is a registrar: asks for a digest, checks it by its own means, grants, and takes the leave. -->
<scenario name="registrar">
  <recv request="REGISTER"/>
  <send><![CDATA[

    SIP/2.0 401 Unauthorized
    [last_Via:]
    [last_From:]
    [last_To:];tag=[pid]t[call_number]
    [last_Call-ID:]
    [last_CSeq:]
    WWW-Authenticate: Digest realm="tandem", nonce="47ebe028cda119c35d4877b383027d28", algorithm=MD5, qop="auth"
    Content-Length: 0

  ]]></send>
  <recv request="REGISTER">
    <action>
      <verifyauth assign_to="right" username="1001" password="secret"/>
    </action>
  </recv>
  <nop test="right" next="grant"/>
  <send next="over"><![CDATA[

    SIP/2.0 403 Wrong Digest
    [last_Via:]
    [last_From:]
    [last_To:];tag=[pid]t[call_number]
    [last_Call-ID:]
    [last_CSeq:]
    Content-Length: 0

  ]]></send>
  <label id="grant"/>
  <send><![CDATA[

    SIP/2.0 200 OK
    [last_Via:]
    [last_From:]
    [last_To:];tag=[pid]t[call_number]
    [last_Call-ID:]
    [last_CSeq:]
    [last_Contact:];expires=300
    Content-Length: 0

  ]]></send>
  <recv request="REGISTER">
    <action>
      <ereg regexp="0" search_in="hdr" header="Expires:" check_it="true" assign_to="zero"/>
      <log message="leaves with [$zero]"/>
    </action>
  </recv>
  <send><![CDATA[

    SIP/2.0 200 OK
    [last_Via:]
    [last_From:]
    [last_To:];tag=[pid]t[call_number]
    [last_Call-ID:]
    [last_CSeq:]
    Content-Length: 0

  ]]></send>
  <label id="over"/>
  <nop/>
</scenario>
