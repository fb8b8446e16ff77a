<?xml version="1.0" encoding="UTF-8"?>
<!--
  Seata's own Java client, unmodified, as a program that Settee's interop runs control. One profile
  for each release; the sources are written against org.apache.seata and are translated to io.seata
  for the releases before 2.1.
-->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>settee.interop</groupId>
  <artifactId>seata-client-${seata.version}</artifactId>
  <version>1</version>

  <properties>
    <maven.compiler.release>25</maven.compiler.release>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <!-- The namespace of the Java packages; the group id of the artifacts is the same. -->
    <seata.namespace>org.apache.seata</seata.namespace>
    <seata.version>2.6.0</seata.version>
    <slf4j.version>2.0.17</slf4j.version>
    <target>${project.basedir}/target/${seata.version}</target>
  </properties>

  <profiles>
    <profile>
      <id>1.5.2</id>
      <properties>
        <seata.namespace>io.seata</seata.namespace>
        <seata.version>1.5.2</seata.version>
        <slf4j.version>1.7.36</slf4j.version>
      </properties>
    </profile>
    <profile>
      <id>2.0.0</id>
      <properties>
        <seata.namespace>io.seata</seata.namespace>
        <seata.version>2.0.0</seata.version>
        <slf4j.version>1.7.36</slf4j.version>
      </properties>
    </profile>
    <profile>
      <id>2.6.0</id>
    </profile>
  </profiles>

  <dependencies>
    <dependency>
      <groupId>${seata.namespace}</groupId>
      <artifactId>seata-all</artifactId>
      <version>${seata.version}</version>
    </dependency>
    <!-- Of the undo log parser and of the control lines; seata-all leaves it to the application. -->
    <dependency>
      <groupId>com.fasterxml.jackson.core</groupId>
      <artifactId>jackson-databind</artifactId>
      <version>2.15.4</version>
    </dependency>
    <dependency>
      <groupId>com.fasterxml.jackson.datatype</groupId>
      <artifactId>jackson-datatype-jsr310</artifactId>
      <version>2.15.4</version>
    </dependency>
    <!-- Of the compressors bzip2, lz4 and zstd, likewise. -->
    <dependency>
      <groupId>org.apache.ant</groupId>
      <artifactId>ant</artifactId>
      <version>1.10.12</version>
    </dependency>
    <dependency>
      <groupId>org.lz4</groupId>
      <artifactId>lz4-java</artifactId>
      <version>1.8.0</version>
    </dependency>
    <dependency>
      <groupId>com.github.luben</groupId>
      <artifactId>zstd-jni</artifactId>
      <version>1.5.5-11</version>
    </dependency>
    <!-- Of the TCC fence, likewise. -->
    <dependency>
      <groupId>org.springframework</groupId>
      <artifactId>spring-jdbc</artifactId>
      <version>5.3.39</version>
    </dependency>
    <dependency>
      <groupId>com.zaxxer</groupId>
      <artifactId>HikariCP</artifactId>
      <version>5.1.0</version>
      <exclusions>
        <exclusion>
          <groupId>org.slf4j</groupId>
          <artifactId>slf4j-api</artifactId>
        </exclusion>
      </exclusions>
    </dependency>
    <dependency>
      <groupId>com.mysql</groupId>
      <artifactId>mysql-connector-j</artifactId>
      <version>8.4.0</version>
    </dependency>
    <dependency>
      <groupId>org.postgresql</groupId>
      <artifactId>postgresql</artifactId>
      <version>42.7.7</version>
    </dependency>
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-simple</artifactId>
      <version>${slf4j.version}</version>
    </dependency>
  </dependencies>

  <build>
    <directory>${target}</directory>
    <sourceDirectory>${target}/sources</sourceDirectory>
    <plugins>
      <plugin>
        <artifactId>maven-antrun-plugin</artifactId>
        <version>3.1.0</version>
        <executions>
          <execution>
            <id>namespace</id>
            <phase>generate-sources</phase>
            <goals><goal>run</goal></goals>
            <configuration>
              <target>
                <copy todir="${target}/sources" overwrite="true">
                  <fileset dir="${project.basedir}/src/main/java"/>
                  <filterchain>
                    <replacestring from="org.apache.seata" to="${seata.namespace}"/>
                  </filterchain>
                </copy>
              </target>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <artifactId>maven-compiler-plugin</artifactId>
        <version>3.16.0</version>
      </plugin>
      <plugin>
        <artifactId>maven-dependency-plugin</artifactId>
        <version>3.11.0</version>
        <executions>
          <execution>
            <id>lib</id>
            <phase>compile</phase>
            <goals><goal>copy-dependencies</goal></goals>
            <configuration><outputDirectory>${target}/lib</outputDirectory></configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
</project>
