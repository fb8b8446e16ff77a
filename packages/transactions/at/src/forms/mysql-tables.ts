/**
 * The tables and initial rows of the forms in MariaDB. MySQL lacks sequences and system versioning.
 */
import { sharedRows, sharedTables } from './shared-tables.ts'

export const schema: string = `
${sharedTables}
CREATE SEQUENCE ticket;
CREATE TABLE numbered (id int AUTO_INCREMENT PRIMARY KEY, note varchar(20));
CREATE TABLE serials (id serial PRIMARY KEY, note varchar(20));
CREATE TABLE sequenced (id bigint DEFAULT NEXT VALUE FOR ticket PRIMARY KEY, note varchar(20));
CREATE TABLE by_default (id int DEFAULT 7 PRIMARY KEY, note varchar(20));
CREATE TABLE by_uuid (id char(36) DEFAULT (UUID()) PRIMARY KEY, note varchar(20));
CREATE TABLE by_date (id date PRIMARY KEY, note varchar(20));
CREATE TABLE by_bytes (id varbinary(16) PRIMARY KEY, note varchar(20));
CREATE TABLE by_float (id double PRIMARY KEY, note varchar(20));
CREATE TABLE by_part (id varchar(50), note varchar(20), PRIMARY KEY (id(10)));
CREATE TABLE by_moment (id timestamp DEFAULT '2020-01-01' PRIMARY KEY, note varchar(20));
CREATE TABLE half_unique (id int PRIMARY KEY, note varchar(50), UNIQUE KEY beginning (note(5)));
CREATE TABLE computed (id int PRIMARY KEY, price int,
  total int GENERATED ALWAYS AS (price * 2) STORED);
CREATE TABLE documents (id int PRIMARY KEY, body json);
CREATE TABLE parted (id int PRIMARY KEY, note varchar(20)) PARTITION BY HASH (id) PARTITIONS 2;
CREATE TABLE isam (id int PRIMARY KEY, note varchar(20)) ENGINE = MyISAM;
CREATE TABLE in_memory (id int PRIMARY KEY, note varchar(20)) ENGINE = MEMORY;
CREATE TABLE versioned (id int PRIMARY KEY, note varchar(20)) WITH SYSTEM VERSIONING;
CREATE VIEW seen AS SELECT * FROM account;
CREATE TRIGGER copies AFTER INSERT ON watched FOR EACH ROW INSERT INTO keyless VALUES (NEW.note);
CREATE TRIGGER doubles BEFORE UPDATE ON doubled FOR EACH ROW SET NEW.twice = NEW.n * 2;
CREATE FUNCTION reads_seven() RETURNS int READS SQL DATA RETURN 7;
CREATE FUNCTION writes() RETURNS int MODIFIES SQL DATA
  BEGIN INSERT INTO keyless VALUES ('x'); RETURN 1; END;
CREATE VIEW writing AS SELECT writes();
CREATE PROCEDURE work() DELETE FROM account;
`

export const seed: string = `
${sharedRows}
INSERT INTO computed (id, price) VALUES (1, 10), (2, 20);
INSERT INTO documents VALUES (1, '{"a": 1}');
INSERT INTO numbered (note) VALUES ('one'), ('two');
INSERT INTO parted VALUES (1, 'one'), (2, 'two');
INSERT INTO half_unique VALUES (1, 'one');
INSERT INTO isam VALUES (1, 'one');
INSERT INTO in_memory VALUES (1, 'one');
INSERT INTO versioned VALUES (1, 'one');
`
