<?xml version="1.0" encoding="UTF-8"?>
<!--
  The Seata server, unmodified, with everything that it needs in target/VERSION/lib. Start it with
  `java -cp 'lib/*' io.seata.server.ServerApplication`. Releases after 2.0.0 are not published to
  Maven Central by the project itself.
-->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>settee.interop</groupId>
  <artifactId>seata-server-${seata.version}</artifactId>
  <version>1</version>
  <packaging>pom</packaging>

  <properties>
    <seata.version>2.0.0</seata.version>
    <spring-boot.version>2.7.17</spring-boot.version>
    <target>${project.basedir}/target/${seata.version}</target>
  </properties>

  <profiles>
    <profile>
      <id>2.0.0</id>
    </profile>
  </profiles>

  <!-- The versions with which the project builds its server: they do not come with its pom. -->
  <dependencyManagement>
    <dependencies>
      <dependency>
        <groupId>org.springframework.boot</groupId>
        <artifactId>spring-boot-dependencies</artifactId>
        <version>${spring-boot.version}</version>
        <type>pom</type>
        <scope>import</scope>
      </dependency>
    </dependencies>
  </dependencyManagement>

  <dependencies>
    <dependency>
      <groupId>io.seata</groupId>
      <artifactId>seata-server</artifactId>
      <version>${seata.version}</version>
      <exclusions>
        <!-- A second binding of slf4j, and a web server's API that its own web server brings. -->
        <exclusion>
          <groupId>org.slf4j</groupId>
          <artifactId>slf4j-log4j12</artifactId>
        </exclusion>
        <exclusion>
          <groupId>javax.servlet</groupId>
          <artifactId>servlet-api</artifactId>
        </exclusion>
      </exclusions>
    </dependency>
  </dependencies>

  <build>
    <directory>${target}</directory>
    <plugins>
      <plugin>
        <artifactId>maven-dependency-plugin</artifactId>
        <version>3.11.0</version>
        <executions>
          <execution>
            <id>lib</id>
            <phase>compile</phase>
            <goals><goal>copy-dependencies</goal></goals>
            <configuration>
              <includeScope>runtime</includeScope>
              <outputDirectory>${target}/lib</outputDirectory>
            </configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
</project>
